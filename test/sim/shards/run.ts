/**
 * One seed of the simulation with shards. A cluster under load gets further shards, and a theme's
 * script changes them under faults. After a rejoin and a sync, every name must be served.
 *
 * It omits HTTP, released clients, changes of membership, disk faults and the fetching of
 * snapshots. It restores a state without backup files, and never one from before a `shard add`.
 */
import { crc32 } from 'node:zlib';
import { FEATURE_LEVEL_FLOOR } from '../../../src/schema/commands.js';
import { causeName, eventType } from '../../../src/schema/events.js';
import { HASH_SLOTS } from '../../../src/schema/shards/hash-slot.js';
import { checkPrimitives } from '../checkers/primitives.js';
import { pick } from '../client/plan.js';
import type { SeedResult } from '../sweep.js';
import { forbidWallClock } from '../wall-clock.js';
import { AccessScripts } from './access/scripts.js';
import {
  checkBeliefs,
  checkCalls,
  checkReads,
  checkStreams,
  jumpsSurvived,
} from './checkers/clients.js';
import { injectFaults } from './faults.js';
import { ShardOperator } from './operator.js';
import { NAMES, SEMAPHORE } from './plan.js';
import { ShardsScene } from './scene.js';
import { SCRIPTS } from './scripts.js';
import { User } from './user.js';
import { Workload } from './workload.js';

/** A stream needs 15 s to give up a silent node, and a background release may wait 12 s. */
const RECOVERY_MS_MAX = 40_000;

/** Runs one seed. Only one may run in a process at a time. */
export async function runShardsSeed(seed: number): Promise<SeedResult> {
  const allowWallClock = forbidWallClock();
  const scene = new ShardsScene(seed);
  const deaths: string[] = [];
  const onError = (error: unknown): void => {
    deaths.push(`died: ${error instanceof Error ? error.stack : error}`);
  };
  process.on('unhandledRejection', onError).on('uncaughtException', onError);
  try {
    await scene.run(play(scene)).catch(onError);
    return judge(scene, deaths);
  } finally {
    for (const { cluster } of scene.sites) cluster.close();
    process.off('unhandledRejection', onError).off('uncaughtException', onError);
    allowWallClock();
  }
}

async function play(scene: ShardsScene): Promise<void> {
  const { plan, progress } = scene;
  const operator = new ShardOperator(scene);
  const workload = new Workload(scene);
  const main = operator.startCluster('main');
  const joiners = plan.added.map((name) => operator.startCluster(name));
  scene.shards.set('main', main);
  await scene.until(RECOVERY_MS_MAX, () => main.machine.featureLevel >= FEATURE_LEVEL_FLOOR);
  await (plan.hasAccess ? new AccessScripts(scene, operator).secure() : workload.start());
  const users = [...workload.users];
  const faults = plan.hasFaults && injectFaults(scene, workload.users);
  if (plan.theme === 'layouts') await Promise.all(joiners.map((site) => operator.add(site)));
  else for (const site of joiners) await operator.add(site);
  await SCRIPTS[plan.theme](scene, operator, users);
  scene.isWorkloadOn = false;
  await faults;
  scene.note('HEALED');
  await operator.insist(() => operator.rejoin());
  const isIdle = (): boolean => workload.callersRunning + scene.commandsRunning === 0;
  progress.demand(await scene.until(RECOVERY_MS_MAX, isIdle), () => 'a call or a command hangs');
  await scene.until(RECOVERY_MS_MAX, () => scene.world.nowUs > scene.lastLateChangeUs);
  await operator.insist(() => operator.sync());
  const slots = HASH_SLOTS * scene.shard('main').machine.shards.tables.length;
  const { slotsOwned } = scene.ownership;
  progress.demand(slotsOwned === slots, () => `${slotsOwned} of ${slots} slots have an owner`);
  if (!plan.hasAccess) await demandService(scene, users);
}

/** Every name is granted to one of the clients, and every watch catches up. */
async function demandService(scene: ShardsScene, users: readonly User[]): Promise<void> {
  const { world, history, names } = scene;
  const able = users.filter(({ isStranded }) => !isStranded);
  for (const user of users) if (!able.includes(user)) await user.client.close(1);
  if (able.length === 0) able.push(await User.start(scene));
  const untilUs = world.nowUs + RECOVERY_MS_MAX * 1_000;
  const probe = async (name: string): Promise<void> => {
    const user = pick(world, able);
    const mode = name === SEMAPHORE && ({ mode: 'semaphore', capacity: 3, permits: 3 } as const);
    while (world.nowUs < untilUs) {
      const id = world.chance(0.5) && { session: null, requestId: user.newTag() };
      if (await user.visit(name, { waitMs: 2_000, ...mode, ...id })) break;
      await scene.sleep(100);
    }
    scene.progress.demand(world.nowUs < untilUs, () => `p${user.process.id} cannot get ${name}`);
  };
  await Promise.all(NAMES.map(probe));
  const open = () => history.watches.filter(({ end }) => end === null);
  do await scene.sleep(100);
  while (world.nowUs < untilUs && checkStreams(open(), names).problems.length > 0);
}

function judge(scene: ShardsScene, deaths: readonly string[]): SeedResult {
  const { world, plan, sites, history, ownership, names, requests, faultCounts, seen } = scene;
  const logs = sites.map((site) => checkPrimitives(site.cluster.ledger.entries, site.grantsFromMs));
  const verdicts = [
    ...[ownership.oneOwner, ownership.atOwner, names.tokens, names.revisions],
    ...[requests.once, requests.conditions, ...logs.map(({ verdict }) => verdict)],
    checkBeliefs(history.beliefs, names),
    checkReads(history.reads, names),
    checkStreams(history.watches, names),
    ...checkCalls(history.calls, plan.isCalm, history.outage),
    ...[scene.forecasts, scene.watchEnds, scene.progress, ...scene.access.verdicts],
  ];
  const counts = [
    ...verdicts.map((verdict) => [verdict.checker, verdict.seen] as const),
    ...logs.flatMap((log) => [...log.counts]),
    ['grants after a move', names.crossings],
    ...sites.map(({ cluster }) => ['fast path', cluster.ledger.inRuns] as const),
    ['redirects', requests.redirects],
    ['replays after a move', requests.foreignReplays],
    ['jumps inside a watch', jumpsSurvived(history.watches, names)],
  ] as const;
  for (const [what, count] of counts) seen.set(what, (seen.get(what) ?? 0) + count);
  const clusters = sites.map(({ cluster }) => cluster);
  const finders = [...verdicts, ...clusters.flatMap((each) => [each, each.ledger, each.network])];
  const total = (key: 'kept' | 'fetched' | 'cut'): number =>
    clusters.reduce((sum, each) => sum + each.counts[key], 0);
  const states = clusters.map(({ ledger }) => ledger.entries.at(-1)?.digest);
  const crc = scene.notes.reduce((sum, { text }) => crc32(text, sum), crc32(states.join()));
  return {
    seed: world.seed,
    problems: [...deaths, ...finders.flatMap(({ problems }) => problems)],
    operations: history.calls.length,
    faults: [...faultCounts.values()].reduce((sum, count) => sum + count, 0),
    faultCounts,
    seen,
    snapshots: {
      kept: total('kept'),
      fetched: total('fetched'),
      cut: total('cut'),
      'failed syncs': 0,
    },
    digest: `${world.events} events ${world.digest} ${crc}`,
    trace: () => traceOf(scene),
  };
}

function traceOf({ notes, sites }: ShardsScene): string[] {
  const events = sites.flatMap(({ name, cluster }) =>
    cluster.ledger.entries.flatMap((entry) =>
      entry.events.map(({ kind, lock, cause, revision }) => {
        const what = [lock, eventType(kind)?.name, causeName(kind, cause)].join(' ').trim();
        return { atUs: entry.appliedUs, text: `  ${name} ${entry.index}: ${what} (${revision})` };
      }),
    ),
  );
  return [...notes, ...events]
    .sort((left, right) => left.atUs - right.atUs)
    .map(({ atUs, text }) => `${(atUs / 1_000).toFixed(1).padStart(9)} ${text}`);
}
