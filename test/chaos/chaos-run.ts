/**
 * One chaos run: real nodes under injected faults, with clients that record a history.
 *
 * Two faults never harm the process or disk of one node at once. A run omits disabled names,
 * sessions that an operator ends, guard reports, `not_after`, several tenants, mismatched ids, the
 * fsync watchdog and ENOSPC. With shards, it neither replaces members, cuts the links between
 * shards, nor watches. With shards, and on names that are also taken as shared, only `holdfast
 * verify` and Porcupine check the holders.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import path from 'node:path';
import { waitFor } from '../cluster/harness/wait-for.js';
import { projectFile, projectRoot } from '../repo/paths.js';
import { ChaosWatcher } from './chaos-watcher.js';
import { judge } from './judge.js';
import { LogLife } from './log-life.js';
import { RealFaults } from './real-faults.js';
import { Site, type SitePlan } from './site.js';
import { Users } from './users.js';

const MINUTE_MS = 60_000;
const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

export interface ChaosPlan extends SitePlan {
  readonly minutes: number;
  readonly seed: number;
  /** How many faults may overlap, from 1 to 3. The default is 1. */
  readonly overlap?: number;
  /** Where the history is written. */
  readonly historyFile?: string;
}

/** What a run has been through. */
export interface Experience {
  readonly violations: number;
  readonly faults: number;
  /** Faults that began while another one was in force. */
  readonly overlapping: number;
  /** Leaders that were killed. */
  readonly failovers: number;
  /** Completed moves between shards. */
  readonly moves: number;
  /** Results that came over a relay. */
  readonly relayed: number;
}

/** Runs it. Returns the exit status. */
export async function runChaos(plan: ChaosPlan): Promise<number> {
  return (await endureChaos(plan)).violations === 0 ? 0 : 1;
}

/** Rejects if the run breaks off, as when the cluster does not recover. */
export async function endureChaos(plan: ChaosPlan): Promise<Experience> {
  plan.say(`chaos for ${plan.minutes} minutes, seed ${plan.seed}`);
  const site = new Site(plan);
  // Namespaces and mounts would outlive the process.
  const interrupt = (signal: NodeJS.Signals): void => {
    plan.say(`${signal}: ending the nodes, and removing their disks and namespaces`);
    void site.close().finally(() => process.exit(128 + constants.signals[signal]));
  };
  for (const signal of SIGNALS) process.on(signal, interrupt);
  try {
    await site.start();
    return await underFire(plan, site);
  } finally {
    await site.close();
    for (const signal of SIGNALS) process.off(signal, interrupt);
  }
}

async function underFire(plan: ChaosPlan, site: Site): Promise<Experience> {
  const { say, minutes, seed, overlap: lanes = 1 } = plan;
  const main = site.clusters[0]!;
  const users = await Users.start(site, seed, say);
  const { history } = users;
  const watcher = plan.hasShards ? null : await ChaosWatcher.start(main.endpoints);
  const logLife = plan.hasLogLife ? new LogLife(main, minutes * MINUTE_MS, say) : null;
  const faults = new RealFaults(site, users, logLife, { seed, lanes, say: (l) => say(`  ${l}`) });
  const problems: string[] = [];
  let timer: NodeJS.Timeout | undefined;
  try {
    const isOver = new Promise((resolve) => {
      timer = setTimeout(resolve, minutes * MINUTE_MS);
    });
    await Promise.race([isOver, faults.start(), users.mover?.done ?? isOver]);
    await faults.stop();
    for (const cluster of site.clusters) await cluster.leader(60_000);
    // A short run on a slow machine may not have got this far yet.
    await waitFor('requests to be repeated and cut', () => users.hasRepeatedAndCut);
    await users.stop();
    await faults.revive(); // the last fault may have ended its node late
    if (faults.total === 0) problems.push('the run was too short for any fault');
    problems.push(...(await judge({ site, history, watcher, logLife, say })));
  } finally {
    clearTimeout(timer);
    await faults.abort();
    // Told here, since a node that ended may be why the run breaks off.
    problems.push(...faults.judgeEnds());
    users.giveUp();
    logLife?.gathered.close();
    await watcher?.close();
    keep(history.toLines(), plan);
    for (const line of [...describe(faults, history.operations.length), ...users.report()])
      say(line);
    for (const problem of problems) say(`VIOLATION ${problem}`);
  }
  say(`${problems.length} violations`);
  return {
    violations: problems.length,
    faults: faults.total,
    overlapping: faults.total - faults.beganBeside[0]!,
    failovers: users.deaths.count,
    relayed: users.relayed,
    moves: users.mover?.moves ?? 0,
  };
}

function describe(faults: RealFaults, operations: number): string[] {
  const counts = [...faults.counts].map(([name, count]) => `${name} ${count}`);
  const [, one, two] = faults.beganBeside;
  return [
    `${operations} operations under ${faults.total} faults: ${counts.join(', ')}`,
    `${one} faults began beside another one, and ${two} beside two; ` +
      `${faults.duringReplacement} during a change of members`,
  ];
}

function keep(lines: string, plan: ChaosPlan): void {
  const { historyFile = projectFile('dist-test/chaos/history.jsonl'), say } = plan;
  mkdirSync(path.dirname(historyFile), { recursive: true });
  writeFileSync(historyFile, lines);
  say(`history: ${path.relative(projectRoot, historyFile)}`);
}
