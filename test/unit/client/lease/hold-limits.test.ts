/** The maximum hold bounds the safe deadline. */
import t from 'tap';
import { CommandKind, Commands } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import type { FakeRequest } from '../fake-network.js';
import { advanced, connected, rejected, type TestFixture } from '../fixture.js';

const HOLD_MS = 20_000;
const ACCEPTS_AT = 5 + Commands.Acquire.fields.findIndex(({ name }) => name === 'accepts_hold_max');

function accepts({ elements }: FakeRequest): boolean {
  return elements[ACCEPTS_AT] === true;
}

/** Grants state a maximum hold, which renewals then ignore. */
async function withHoldMax(): Promise<TestFixture & { grantedAt: Map<string, number> }> {
  const fixture = await connected();
  const { cluster } = fixture;
  const grantedAt = new Map<string, number>();
  const grant = cluster.grant.bind(cluster);
  cluster.grant = (name, session, ttlMs) => {
    const reply = grant(name, session, ttlMs);
    grantedAt.set(name, cluster.time);
    return { ...reply, fields: [...reply.fields, HOLD_MS, 0] };
  };
  return { ...fixture, grantedAt };
}

for (const session of [undefined, null]) {
  for (const how of ['at once', 'after a wait', 'as a replay']) {
    const where = session === null ? 'without a session' : 'in a session';
    t.test(`a lease granted ${how} ${where} is lost before its maximum hold`, async (t) => {
      const { clock, cluster, client, grantedAt } = await withHoldMax();
      const options = { ttlMs: 5_000, holdMsMax: HOLD_MS, ...(session === null && { session }) };
      const first = how === 'after a wait' ? await advanced(clock, client.acquire('a')) : undefined;
      if (how === 'as a replay') {
        cluster.interfere = ({ command }) => {
          if (command !== CommandKind.Acquire) return undefined;
          return grantedAt.has('a') ? { delayMs: 2_000 } : 'reset-after';
        };
      }
      const acquiring = client.acquire('a', options);
      await clock.advance(3_000);
      void first?.release();
      const lease = await advanced(clock, acquiring);
      const endMs = (grantedAt.get('a') as number) + HOLD_MS;
      await clock.advance(endMs - cluster.time - 1_000);
      await advanced(clock, lease.renew());
      t.equal(lease.state, 'held');
      t.ok(lease.remainingMs() < endMs - cluster.time);
      await clock.advance(endMs - cluster.time - 1);
      matchExactly(t, lease.signal.reason, {
        code: 'LEASE_EXPIRED',
        details: { leaseEnd: 'max_hold' },
      });
      await advanced(clock, client.close());
    });
  }
}

t.test('a maximum hold is accepted only when it is asked for or demanded', async (t) => {
  const { clock, cluster, client } = await withHoldMax();
  await advanced(clock, client.acquire('plain'));
  await advanced(clock, client.acquire('asked', { holdMsMax: HOLD_MS }));
  cluster.interfere = (request) =>
    request.command === CommandKind.Acquire && !accepts(request)
      ? { reply: cluster.refused(ErrorCode.BadRequest, ['accepts_hold_max']) }
      : undefined;
  t.equal((await advanced(clock, client.acquire('demanded'))).holdMsMax, HOLD_MS);
  const sent = cluster.seen(CommandKind.Acquire);
  t.strictSame(sent.map(accepts), [false, true, false, true]);
  t.equal(sent[0]?.elements.length, 8, 'a plain acquire ends with its wait');
  t.equal(sent[2]?.elements[1], sent[3]?.elements[1], 'the request id stays');
  await advanced(clock, client.close());
});

t.test('options that contradict each other are refused before anything is sent', async (t) => {
  const { clock, cluster, client } = await connected();
  const semaphore = { mode: 'semaphore', capacity: 2 } as const;
  const many = Array.from({ length: 65 }, (_, at) => `name/${at}`);
  const cases: readonly (readonly [string, Promise<unknown>])[] = [
    ['mode', client.acquire('a', { mode: 'read' as 'shared' })],
    ['capacity', client.acquire('a', { mode: 'semaphore' })],
    ['capacity', client.acquire('a', { capacity: 2 })],
    ['capacity', client.acquire('a', { ...semaphore, capacity: 1_000_001 })],
    ['permits', client.acquire('a', { mode: 'shared', permits: 1 })],
    ['permits', client.acquire('a', { ...semaphore, permits: 3 })],
    ['permits', client.acquire('a', { ...semaphore, permits: 0 })],
    ['hold_ms_min', client.acquire('a', { holdMsMin: 2, holdMsMax: 1 })],
    ['ask_yield', client.tryAcquire('a', { askYield: true })],
    ['owner', client.acquire('a', { owner: 'tab\t' })],
    ['owner', client.withOwner('', () => 1)],
    ['mode', client.acquireAll(['a', 'b'], semaphore)],
    ['mode', client.elect('a', 'me', { mode: 'shared' })],
    ['name', client.acquireAll([])],
    ['names', client.acquireAll(many)],
    ['names', client.acquireAll(many.slice(1).map((name) => name.padEnd(512)))],
  ];
  for (const [field, call] of cases) {
    t.equal((await rejected(call, 'BAD_REQUEST')).details.field, field);
  }
  t.equal(cluster.seen(CommandKind.SessionOpen).length, 0);
  await advanced(clock, client.close());
});
