/**
 * With the default `freeResultsMax`, stored results leave room for leases, sessions and other
 * tenants. The nodes are those of docs/operations/capacity.md, at a hundredth of their size.
 */
import t from 'tap';
import { MIB } from '../../../../src/collections/units.js';
import { REQUEST_ID_BYTES_MAX } from '../../../../src/limits.js';
import { QUIET_REQUESTS } from '../../../../src/replica/limits.js';
import { Commands } from '../../../../src/schema/commands.js';
import { defaultSettings } from '../../../../src/schema/settings.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { type Caller, LoneLeader, outcomeOf, tally, times } from './lone-leader.js';

const SCALE = 100;
/** The bounds on the lock state with a `memory-max` of 1GiB and of 2GiB. */
const [BOUND_1GIB, BOUND_2GIB] = [160 * MIB, 416 * MIB];

function nodeWith(stateBytesMax: number): LoneLeader {
  const settings = { freeResultsMax: defaultSettings().freeResultsMax / SCALE };
  const bound = Math.floor(stateBytesMax / SCALE);
  return new LoneLeader(settings, Number.POSITIVE_INFINITY, null, 1, bound);
}

/** Cancels requests that have not arrived, until such a cancel is refused. */
function cancelUntilRefused(node: LoneLeader, caller: Caller): void {
  const cancel = () =>
    operationOf(Commands.Cancel, { target: node.id().padEnd(REQUEST_ID_BYTES_MAX, '.') });
  while (outcomeOf(caller.burst(times(100, cancel)).at(-1)!) === 'OK');
}

t.test('the cancels of one tenant leave stored results to another', async (t) => {
  const node = nodeWith(BOUND_1GIB).enable();
  const [loud, other] = [node.connect(node.principal('loud')), node.principal('other')];
  cancelUntilRefused(node, loud);
  const replies = times(100, (at) => node.connect(other).call(node.acquire(`other/${at}`)));
  t.strictSame(tally(replies), { OK: 100 });
});

t.test('results of cancels leave memory for a session beside a few leases', async (t) => {
  const node = nodeWith(BOUND_2GIB);
  const held = node.root.burst(times(50_000 / SCALE, (at) => node.acquire(`held/${at}`)));
  t.strictSame(Object.keys(tally(held)), ['OK']);
  const { session } = node.root.openSession();
  cancelUntilRefused(node, node.connect());
  const acquire = operationOf(Commands.Acquire, { name: 'free' }, { request: 1, session });
  t.equal(outcomeOf(node.root.call(acquire)), 'OK', 'a session gets a lease');
  const open = operationOf(Commands.SessionOpen, {}, { request: node.id() });
  t.equal(outcomeOf(node.connect().call(open)), 'OK', 'a session opens');
});

t.test('results of quiet callers leave memory for a session beside many leases', async (t) => {
  const node = nodeWith(BOUND_2GIB);
  for (let at = 0; at < 650_000 / SCALE; at += 100) {
    node.root.burst(times(100, (each) => node.acquire(`held/${at + each}`, { ttlMs: 600_000 })));
  }
  node.pass(defaultSettings().resultRetentionMs + 2_000);
  const { session } = node.root.openSession();
  let count = 0;
  const usualId = () => `${++count}`.padStart(32, '0');
  const tryHeld = () => operationOf(Commands.Acquire, { name: 'held/0' }, { request: usualId() });
  for (let last = 'LOCK_BUSY'; last === 'LOCK_BUSY'; ) {
    const quiet = node.connect();
    last = outcomeOf(quiet.burst(times(QUIET_REQUESTS, tryHeld)).at(-1)!);
    quiet.close();
  }
  const acquires = times(10, (at) =>
    operationOf(Commands.Acquire, { name: `free/${at}` }, { request: at + 1, session }),
  );
  t.strictSame(tally(acquires.map((each) => node.root.call(each))), { OK: 10 });
});
