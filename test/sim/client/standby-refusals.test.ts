/**
 * A standby's wait holds its session's cumulative ack back, and a request that is refused before
 * the log delivers no single acks. The client must still recover once the refusals have ended.
 */
import type { Test } from 'tap';
import type { QuotaLimits, QuotaTarget } from '../../../src/client/access/quotas.js';
import { IN_FLIGHT_MAX, SESSION_SEQUENCES_MAX } from '../../../src/client/bounds.js';
import type { HoldfastError } from '../../../src/client/errors.js';
import { type Lab, rule } from './network-lab.js';
import { OPERATOR } from './read-workload.js';

/** Well beyond a session's window. */
const REFUSALS = 2 * SESSION_SEQUENCES_MAX;
/** More than the quota on results, and than the requests that carry the delayed single acks. */
const FREE_LOCKS = 100;
const BURST = 200;
const DEADLINE_MS = 1_000;
const EVERYONE: QuotaTarget = { scope: 'principal', subject: '*' };

interface Shortage {
  readonly target: QuotaTarget;
  readonly limits: QuotaLimits;
  /** What its LIMIT names. */
  readonly field: string;
  /** The lock of the caller with this number. The rival holds `hot`, and waits for it too. */
  lock(caller: number): string;
}

const ownLock = (caller: number): string => `own/${caller}`;

const SHORTAGES = {
  waits: {
    target: { scope: 'lock', subject: 'hot' },
    limits: { waits: 1 },
    field: 'waiters',
    lock: () => 'hot',
  },
  leases: { target: EVERYONE, limits: { leases: 4 }, field: 'leases', lock: ownLock },
  results: { target: EVERYONE, limits: { results: 50 }, field: 'results', lock: ownLock },
} satisfies Record<string, Shortage>;

/** A client that stands by for `term`, and the rival that holds it. */
async function standBy(lab: Lab) {
  const [{ client: rival }, { client, clock }] = [await lab.connect(), await lab.connect()];
  const forEver = { waitMs: Number.POSITIVE_INFINITY };
  const term = await lab.settled(rival.acquire('term'));
  await lab.settled(rival.acquire('hot'));
  void rival.acquire('hot', forEver);
  const standby = client.acquire('term', forEver);
  await lab.scene.run(100);

  /** Resolves with `ok`, or with the error's code and its field or message. */
  const take = (name: string): Promise<string> =>
    client
      .withLock(name, { deadlineMs: DEADLINE_MS }, () => 'ok')
      .catch(({ code, details, message }: HoldfastError) => `${code} ${details.field ?? message}`);

  /** Returns how many acquires the quota has refused. A caller stops at any other error. */
  const exceed = async (shortage: Shortage, callers: number): Promise<number> => {
    const { target, limits, field, lock } = shortage;
    await lab.settled(rival.quotas.set(target, limits, OPERATOR));
    let refusals = 0;
    const keepTaking = async (name: string): Promise<void> => {
      while (refusals < REFUSALS) {
        const end = await take(name);
        if (end === 'ok') continue;
        if (end !== `LIMIT ${field}`) return;
        refusals += 1;
        await clock.sleep(lab.scene.world.between(0, Math.ceil(callers / 5)));
      }
    };
    await lab.settled(
      Promise.all(Array.from({ length: callers }, (_, at) => keepTaking(lock(at)))),
    );
    return refusals;
  };

  const mustRecover = async (t: Test): Promise<void> => {
    let [taken, end] = [0, 'ok'];
    while (end === 'ok' && taken < FREE_LOCKS) {
      end = await lab.settled(take('free'));
      if (end === 'ok') taken += 1;
    }
    t.equal(`${taken} ${end}`, `${FREE_LOCKS} ok`, 'it takes free locks, each at the first try');
    await lab.settled(term.release());
    const { token } = await lab.settled(standby);
    t.ok(token > term.token, 'its standby is granted');
  };
  return { rival, client, exceed, mustRecover };
}

const LIFTED: [limit: keyof typeof SHORTAGES, callers: number][] = [
  ['waits', 1],
  ['leases', BURST],
  ['results', BURST],
];
for (const [limit, callers] of LIFTED) {
  rule(`a client with a standby recovers when a quota on ${limit} is lifted`, async (t, lab) => {
    const { rival, exceed, mustRecover } = await standBy(lab);
    const refusals = await exceed(SHORTAGES[limit], callers);
    t.ok(refusals >= REFUSALS, `the quota has refused ${refusals} acquires, of ${REFUSALS}`);
    await lab.settled(rival.quotas.remove(SHORTAGES[limit].target, OPERATOR));
    await mustRecover(t);
  });
}

rule('under a quota on results, it recovers when its burst has ended', async (t, lab) => {
  const { exceed, mustRecover } = await standBy(lab);
  const refusals = await exceed(SHORTAGES.results, BURST);
  t.ok(refusals >= REFUSALS, `the quota has refused ${refusals} acquires, of ${REFUSALS}`);
  await lab.scene.run(DEADLINE_MS);
  await mustRecover(t);
});

rule('it recovers where the cluster has a smaller window than the client', async (t, lab) => {
  const { rival, exceed, mustRecover } = await standBy(lab);
  await lab.settled(rival.settings.set({ sessionWindow: 16 }, OPERATOR));
  const refusals = await exceed(SHORTAGES.waits, 1);
  t.ok(refusals >= REFUSALS, `the quota has refused ${refusals} acquires, of ${REFUSALS}`);
  await mustRecover(t);
});

rule('queued waits do not count as requests in flight', async (t, lab) => {
  const { rival, client, mustRecover } = await standBy(lab);
  const waits = IN_FLIGHT_MAX + 100;
  for (let count = 0; count < waits; count += 1) void client.acquire('hot', { waitMs: 600_000 });
  await lab.scene.run(2_000);
  t.equal((await lab.settled(rival.get('hot'))).waiters, waits + 1);
  await mustRecover(t);
});
