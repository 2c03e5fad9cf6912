/**
 * The cluster's limits as shortages. They come from the schema: a new quota, a new setting or a new
 * limit of policies is set to its least value, and must then refuse the load.
 */
import assert from 'node:assert/strict';
import { POLICY_FIELDS } from '../../../src/client/access/policies.js';
import { QUOTA_FIELDS } from '../../../src/client/access/quotas.js';
import { SETTING_NAMES } from '../../../src/client/access/settings.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { WHY } from '../../cluster/shards/sharded.js';
import { LONG_MS, PATIENCE_MS, PATIENT } from '../scene.js';
import type { Shortage, ShortageRun } from './shortage.js';

type Meet = Shortage['meet'];

const CHANGE = { ...WHY, ...PATIENT };
const WATCHES = 20;

/** These bound what the cluster remembers or does at once, or shorten what is asked for. */
const NO_REFUSAL = [
  'endedLeasesMax',
  'idleLocksMax',
  'expiriesPerEntryMax',
  'waitMsMax',
  'holdMsMax',
];

function refused(fields: (run: ShortageRun) => object = () => ({}), code = 'LIMIT'): Meet {
  return async (run) => {
    const codes = await run.load({ fields: fields(run) });
    assert.deepEqual([...new Set(codes)], [code]);
  };
}

const refusedWaits = refused(({ busy }) => ({ names: [busy], wait_ms: LONG_MS }));

const retried: Meet = async (run) => {
  assert.ok((await run.load({ isRetried: true })).length > 0, 'no call has failed');
};

/** Only a client with sequences can free results, and it must do so while the limit holds. */
const fillResults: Meet = async (run) => {
  const codes = await run.load();
  assert.deepEqual(
    codes.filter((code) => code !== 'LIMIT'),
    [],
  );
  if (run.scene.subject.protocol !== 'binary') return;
  await waitFor('a lock within the limit', async () => (await run.tryOnce()) === null, PATIENCE_MS);
};

/** A client either reports such a refusal, or keeps trying. */
const openWatches: Meet = async ({ client, busy, held }) => {
  for (let count = 0; count < WATCHES; count += 1) {
    client.start('watch', { name: busy, revision: held.token });
  }
};

/** Only a detachable lease needs another session. */
const openSessions: Meet = async (run) => {
  if (!run.scene.subject.features.includes('tickets')) return;
  await refused(() => ({ detachable: true }))(run);
};

/** The value of a limit and the way to meet it, where 1 or the plain load will not do. */
const SPECIAL: Record<string, Partial<Shortage> & { readonly value?: number }> = {
  rate: { meet: retried },
  waits: { value: 0, meet: refusedWaits },
  sessions: { meet: openSessions },
  watches: { meet: openWatches },
  // The watches take the place that a reconnection needs.
  connections: { value: 4, meet: openWatches, mayCostLease: true },
  results: { value: 50, meet: fillResults },
  sessionResultsMax: { value: 50, meet: fillResults },
  sessionsPerPrincipalMax: { meet: openSessions },
  waitersMax: { value: 0, meet: refusedWaits },
  waitersPerLockMax: {
    meet: refused(({ prefix }) => ({ names: [`${prefix}election`], wait_ms: LONG_MS })),
  },
  freeResultsMax: {
    value: 100,
    meet: (run) => (run.scene.subject.protocol === 'http' ? retried(run) : fillResults(run)),
  },
  sessionWindow: {
    value: 64,
    meet: async (run) => assert.deepEqual(await run.load({ calls: 300 }), []),
  },
  ttlMsMax: { value: 1_000, meet: refused(undefined, 'BAD_REQUEST') },
  lockDelayMsMax: { meet: refused(() => ({ lock_delay_ms: 1_000 }), 'BAD_REQUEST') },
  holdMsMinMax: { meet: refused(() => ({ hold_ms_min: 1_000 }), 'BAD_REQUEST') },
};

function shortagesOf(
  kind: string,
  limits: readonly string[],
  impose: (run: ShortageRun, limits: Record<string, number>) => ReturnType<Shortage['impose']>,
): Shortage[] {
  return limits
    .filter((limit) => !NO_REFUSAL.includes(limit))
    .map((limit) => {
      const { value = 1, ...special } = SPECIAL[limit] ?? {};
      const set = (run: ShortageRun) => impose(run, { [limit]: value });
      return { name: `${kind} ${limit}`, impose: set, meet: refused(), ...special };
    });
}

export const QUOTAS = shortagesOf(
  'the quota',
  QUOTA_FIELDS.map(({ limit }) => limit),
  async ({ scene, principal }, limits) => {
    const target = { scope: 'principal', subject: principal } as const;
    await scene.direct.quotas.set(target, limits, CHANGE);
    return () => scene.direct.quotas.remove(target, CHANGE);
  },
);

export const SETTINGS = shortagesOf(
  'the setting',
  SETTING_NAMES.filter((name) => /(Max|Window)$/.test(name)),
  async ({ scene: { direct, shards } }, limits) => {
    if ('freeResultsMax' in limits) {
      // It cannot be set below what is stored.
      const statuses = await Promise.all(
        [...shards.clusters.values()].map((each) => each.status(1)),
      );
      limits['freeResultsMax']! += Math.max(
        ...statuses.map(({ counters }) => counters['free_results']!),
      );
    }
    const before = Object.entries(await direct.settings.get(PATIENT));
    const changed = Object.fromEntries(before.filter(([name]) => name in limits));
    await direct.settings.set(limits, CHANGE);
    return () => direct.settings.set(changed, CHANGE);
  },
);

const POLICIES = shortagesOf(
  'the policy',
  POLICY_FIELDS.map(({ key }) => key).filter((key) => key.endsWith('Max')),
  async ({ scene, loadPrefix }, limits) => {
    await scene.direct.policies.set(loadPrefix, limits, CHANGE);
    return () => scene.direct.policies.remove(loadPrefix, CHANGE);
  },
);

export const RULES: readonly Shortage[] = [
  ...POLICIES,
  {
    name: 'a disabled prefix',
    async impose({ scene, loadPrefix: prefix }) {
      await scene.direct.admin.disable({ prefix }, CHANGE);
      return () => scene.direct.admin.enable({ prefix }, CHANGE);
    },
    meet: refused(undefined, 'DISABLED'),
  },
  {
    name: 'a missing permission',
    impose: async () => async () => undefined,
    meet: refused(() => ({ names: ['{shortage}/of-another-tenant'] }), 'FORBIDDEN'),
  },
];
