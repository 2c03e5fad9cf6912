/** An observer of an election outlasts a cluster that does not answer, and ends when it is told. */

import t from 'tap';
import type { LeaderView } from '../../../../src/client/streams/election.js';
import { CommandKind } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { advanced, connected, rejected, type TestFixture } from '../fixture.js';

const GRANTED = 1;

interface Observation extends TestFixture {
  readonly controller: AbortController;
  readonly next: Promise<IteratorResult<LeaderView>>;
  /** The cluster answers reads again. */
  heal(): void;
}

/** An observer that was told of a grant and cannot read its value. */
async function observerWithoutAnswer(): Promise<Observation> {
  const fixture = await connected();
  const { clock, cluster, client } = fixture;
  const { token } = await advanced(clock, client.elect('primary', 'a', { session: null }));
  let losesReads = true;
  cluster.interfere = (request) => {
    if (request.command === CommandKind.Get && losesReads) return 'lose-request';
    if (request.command !== CommandKind.Watch) return undefined;
    const part = { code: ErrorCode.Watching, time: 1, replay: false };
    cluster.send(request, { ...part, fields: [[], token - 1, []] });
    const grant = [token, GRANTED, 'primary', token, 0, 0, 1, 1];
    return { reply: { ...part, fields: [[grant], token] } };
  };
  const controller = new AbortController();
  const views = client.observe('primary', { signal: controller.signal })[Symbol.asyncIterator]();
  await advanced(clock, views.next());
  const next = views.next();
  next.catch(() => undefined); // awaited by the test, after time has passed
  await clock.advance(100);
  const heal = (): void => {
    losesReads = false;
  };
  return { ...fixture, controller, next, heal };
}

t.test('an observer goes on after its read of the value has timed out', async (t) => {
  const { clock, next, heal } = await observerWithoutAnswer();
  await clock.advance(11_000);
  heal();
  matchExactly(t, (await advanced(clock, next)).value, { type: 'leader' });
});

t.test('the signal ends an observer that waits for a read at once', async (t) => {
  const { clock, next, controller } = await observerWithoutAnswer();
  controller.abort();
  t.equal((await advanced(clock, next, 100)).done, true);
});

t.test('close ends an observer that waits for a read', async (t) => {
  const { clock, client, next } = await observerWithoutAnswer();
  await advanced(clock, client.close());
  t.equal((await rejected(advanced(clock, next, 100), 'SHUTTING_DOWN')).outcome, 'none');
});
