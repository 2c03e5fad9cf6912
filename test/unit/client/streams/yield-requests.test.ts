/** The watches behind yieldSignal: when they start and end, and what replaces a lost one. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { EventKind } from '../../../../src/schema/events.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { openWires, refusal } from '../fake-cluster.js';
import type { FakeRequest } from '../fake-network.js';
import { advanced, connected } from '../fixture.js';

const PART = { code: ErrorCode.Watching, time: 1, replay: false };

t.test('listeners share one connection, which lasts as long as their leases', async (t) => {
  const { clock, cluster, client } = await connected();
  cluster.interfere = ({ command }) =>
    command === CommandKind.Watch ? { reply: { ...PART, fields: [[], 1] } } : undefined;
  const leases = await advanced(clock, Promise.all(['a', 'b', 'c'].map((n) => client.acquire(n))));
  await clock.advance(100);
  const wires = openWires(cluster).length;
  t.equal(cluster.seen(CommandKind.Watch).length, 0);
  const signals = leases.map((lease) => lease.yieldSignal);
  await clock.advance(100);
  t.equal(openWires(cluster).length, wires + 1);
  const watch = cluster.seen(CommandKind.Watch)[1] as FakeRequest;
  const asked = [900, EventKind.YieldRequested, 'b', 0, 899, 0, 1, 1];
  cluster.send(watch, { ...PART, fields: [[asked], 900] });
  await clock.advance(100);
  t.strictSame(
    signals.map(({ aborted }) => aborted),
    [false, true, false],
  );
  t.equal(cluster.seen(CommandKind.Unwatch).length, 1);
  await advanced(clock, Promise.all(leases.map((lease) => lease.release())));
  await clock.advance(100);
  t.equal(openWires(cluster).length, wires);
  await advanced(clock, client.close());
  t.equal(clock.timers, 0);
});

for (const fault of ['lost', 'forbidden']) {
  t.test(`a request is found by a read when the watch is ${fault}`, async (t) => {
    const { clock, cluster, client } = await connected();
    const lease = await advanced(clock, client.acquire('a'));
    let isAsked = false;
    cluster.interfere = ({ command }) => {
      const row = ['a', 1, null, 1, 'required', [], { yield_requested: true }];
      if (command === CommandKind.Get && isAsked) return { reply: cluster.ok([row, 900, 9, null]) };
      if (command !== CommandKind.Watch) return undefined;
      return fault === 'lost' ? 'reset-after' : { reply: refusal(ErrorCode.Forbidden) };
    };
    const signal = lease.yieldSignal;
    await clock.advance(3_000);
    t.equal(signal.aborted, false);
    t.equal(cluster.seen(CommandKind.Watch).length > 1, fault === 'lost');
    isAsked = true;
    await clock.advance(1_100);
    matchExactly(t, signal.reason, { details: { name: 'a' } });
    t.equal(lease.state, 'held');
    await advanced(clock, client.close());
  });
}
