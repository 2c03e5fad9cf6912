/**
 * One chaos run: five real nodes under injected faults, with clients that record a history. At the
 * end it checks the history with the simulator's checkers, each node's audit stream, the watcher's
 * events and the digests.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Cluster } from '../cluster/harness/cluster.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { projectFile } from '../repo/paths.js';
import { hasShim, Shim } from '../shim/fsync-shim.js';
import { checkTokens } from '../sim/checkers/exclusion.js';
import { checkPlaces } from '../sim/checkers/fifo.js';
import { checkIdempotency } from '../sim/checkers/idempotency.js';
import { checkBeliefs } from '../sim/checkers/lease-bounds.js';
import { checkLinearizability } from '../sim/checkers/linearizability.js';
import { type ForcedEnd, forcedEnds } from '../sim/checkers/operators.js';
import type { Verdict } from '../sim/checkers/verdict.js';
import { History } from '../sim/history.js';
import type { Caller } from './caller.js';
import { ChaosClient } from './chaos-client.js';
import { ChaosOperator } from './chaos-operator.js';
import { ChaosWatcher, checkWatched } from './chaos-watcher.js';
import {
  checkEvents,
  checkNodes,
  readStream,
  seenEvent,
  type ToldStream,
  wholeOf,
} from './delivered-stream.js';
import { LeaderDeaths } from './leader-deaths.js';
import { LOG_LIFE_WORDS, LogLife } from './log-life.js';
import { Namespaces } from './namespaces.js';
import { Outages } from './outages.js';
import { RealFaults } from './real-faults.js';
import { SmallDisk } from './small-disk.js';

const NODES = [1, 2, 3, 4, 5];
const CLIENTS = 16;
/** Every so manyth client works in sessions. */
const SESSIONS_IN = 3;
const LOCKS = 6;
const MINUTE_MS = 60_000;
/** Longer than any run: no request id is forgotten while somebody asks by it. */
const RETENTION_MS = 6 * 3_600_000;
const SMALL_DISK_NODE = 5;
/** So much that the audit stream goes back to its beginning, however long the run. */
const HISTORY_MIB = 8_192;

const SETTINGS = { leaseTtlMsLeast: 100, resultRetentionMs: RETENTION_MS };

export interface ChaosPlan {
  readonly minutes: number;
  readonly seed: number;
  readonly say: (line: string) => void;
  /** Compiled program of the nodes, by default the product's. */
  readonly nodeProgram?: string;
  /** True: nodes compact all the time, hand leadership over, and are replaced (log-life.ts). */
  readonly hasLogLife?: boolean;
}

/** What this machine permits beside killing and stopping. */
class Site {
  readonly namespaces: Namespaces | null;
  readonly shims = new Map<number, Shim>();
  smallDisk: { nodeId: number; disk: SmallDisk } | null = null;
  private readonly disks: SmallDisk[] = [];

  constructor(private readonly say: (line: string) => void) {
    const opened = Namespaces.open(NODES);
    this.namespaces = typeof opened === 'string' ? null : opened;
    if (typeof opened === 'string') say(`SKIPPED: cut links, not permitted here: ${opened}`);
    if (!hasShim()) say('SKIPPED: held and failing disks, there is no C compiler');
  }

  start({ nodeProgram, hasLogLife }: ChaosPlan): Promise<Cluster> {
    const { namespaces, shims } = this;
    return Cluster.start({
      settings: SETTINGS,
      logLevel: hasLogLife ? 'info' : 'warn',
      nodeEnvironment: (nodeId) => shims.get(nodeId)?.environment ?? {},
      nodeArguments: () => [
        '--history-mib',
        String(HISTORY_MIB),
        ...(hasLogLife ? LOG_LIFE_WORDS : []),
      ],
      prepareDirectory: (nodeId, directory) => this.prepare(nodeId, directory),
      ...(nodeProgram === undefined ? {} : { nodeProgram: () => nodeProgram }),
      ...(namespaces === null
        ? {}
        : {
            nodeHost: (nodeId: number) => namespaces.host(nodeId),
            nodePrefix: (nodeId: number) => namespaces.prefix(nodeId),
          }),
    });
  }

  /** Before the nodes' directories are removed: a mount point cannot be. */
  unmount(): void {
    for (const disk of this.disks) disk.unmount();
  }

  /** After the nodes have ended. */
  close(): void {
    this.namespaces?.close();
  }

  private prepare(nodeId: number, directory: string): void {
    if (nodeId === SMALL_DISK_NODE) {
      const disk = SmallDisk.mount(directory);
      if (typeof disk === 'string') this.say(`SKIPPED: full disk, not permitted here: ${disk}`);
      else {
        this.disks.push(disk);
        this.smallDisk = { nodeId, disk };
      }
    }
    if (hasShim()) this.shims.set(nodeId, new Shim(directory));
  }
}

/** Runs it. Returns the exit status. */
export async function runChaos(plan: ChaosPlan): Promise<number> {
  const { say, minutes, seed } = plan;
  say(`chaos for ${minutes} minutes, seed ${seed}`);
  const site = new Site(say);
  let cluster: Cluster | null = null;
  try {
    cluster = await site.start(plan);
    return await underFire(plan, site, cluster);
  } finally {
    site.unmount();
    await cluster?.close();
    site.close();
  }
}

/** Everybody who asks for something. */
class Users {
  readonly history = new History();
  readonly outages = new Outages();
  readonly deaths = new LeaderDeaths();
  readonly clients: readonly ChaosClient[];
  private readonly operator: ChaosOperator;

  constructor(endpoints: readonly string[], seed: number) {
    const { history, deaths } = this;
    const options = { endpoints, deaths, locks: LOCKS };
    this.clients = Array.from({ length: CLIENTS }, (_, at) => {
      const usesSessions = at % SESSIONS_IN === 0;
      const own = { ...options, usesSessions, seed: seed * 1_000 + at };
      const client = new ChaosClient(at + 1, history, own);
      client.caller.onAcknowledged = () => this.outages.onAcknowledged();
      return client;
    });
    this.operator = new ChaosOperator(history, { ...options, seed: seed * 1_000 + 999 });
  }

  get callers(): readonly Caller[] {
    return [...this.clients, this.operator].map(({ caller }) => caller);
  }

  /** True once a request was asked again, one was sent twice, and one was cut within its frame. */
  get hasRepeatedAndCut(): boolean {
    const { callers } = this;
    const hasRepeated = callers.some(({ repeats }) => (repeats[0] ?? 0) > 0);
    return (
      hasRepeated && callers.some(({ twice }) => twice > 0) && callers.some(({ cut }) => cut > 0)
    );
  }

  async stop(): Promise<void> {
    await Promise.all([...this.clients, this.operator].map((user) => user.stop()));
  }
}

async function underFire(plan: ChaosPlan, site: Site, cluster: Cluster): Promise<number> {
  const { say, minutes, seed } = plan;
  const users = new Users(cluster.endpoints, seed);
  const watcher = await ChaosWatcher.start(cluster.endpoints);
  const { history, clients, deaths, outages } = users;
  const { namespaces, shims, smallDisk } = site;
  const logLife = plan.hasLogLife ? new LogLife(cluster, minutes * MINUTE_MS, say) : null;
  const devices = { cluster, clients, deaths, outages, namespaces, shims, smallDisk, logLife };
  const faults = new RealFaults(devices, seed, (line) => say(`  ${line}`));
  let problems: string[] = [];
  try {
    const isOver = new Promise((resolve) => setTimeout(resolve, minutes * MINUTE_MS));
    await Promise.race([isOver, faults.start()]);
    await faults.stop();
    await cluster.leader(60_000);
    // A short run on a slow machine may not have got this far yet.
    await waitFor('requests to be repeated and cut', () => users.hasRepeatedAndCut);
    await users.stop();
    await faults.revive(); // the last fault may have ended its node late
    const statuses = await cluster.settled(60_000);
    const revision = statuses[0]?.revision ?? 0;
    await watcher.end(revision);
    const streams: ToldStream[] = [...(logLife?.wipedStreams ?? [])];
    for (const nodeId of cluster.nodeIds) {
      streams.push(await (logLife?.read(nodeId) ?? readStream(nodeId, cluster.endpoint(nodeId))));
    }
    const mayBeginLate = smallDisk?.nodeId ?? null;
    problems = judge({ history, watcher, streams, revision, mayBeginLate, logLife }, say);
    if (statuses.length !== NODES.length) problems.push('not every node has shown its digest');
  } finally {
    // Told here, since a node that ended may be why the run breaks off.
    faults.ends.judge();
    for (const problem of faults.ends.problems) say(`VIOLATION ${problem}`);
    for (const caller of users.callers) caller.giveUp();
    logLife?.gathered.close();
    await watcher.close();
    keep(history, say);
  }
  report(users, faults, say);
  for (const problem of problems) say(`VIOLATION ${problem}`);
  const violations = problems.length + faults.ends.problems.length;
  say(`${violations} violations`);
  return violations === 0 ? 0 : 1;
}

/** What is left of a run to be judged. */
interface Remains {
  readonly history: History;
  readonly watcher: ChaosWatcher;
  readonly streams: readonly ToldStream[];
  /** The revision that all nodes had at the end. */
  readonly revision: number;
  readonly mayBeginLate: number | null;
  readonly logLife: LogLife | null;
}

/** Everything that was recorded before its checkers. */
function judge(remains: Remains, say: (line: string) => void): string[] {
  const { history, watcher, streams, revision, logLife } = remains;
  for (const { nodeId, rows, wipedRevision } of streams) {
    const [first, last] = [rows[0]?.['revision'], rows.at(-1)?.['revision']];
    const when = wipedRevision === undefined ? '' : ' before it was wiped';
    const range = rows.length === 0 ? 'empty' : `revisions ${first} to ${last}`;
    say(`audit stream of node ${nodeId}${when}: ${range}`);
  }
  const cuts = watcher.told.filter((item) => item === 'cut').length;
  const told = `${watcher.told.length} items, ${watcher.resumed} resumptions, ${cuts} cuts`;
  say(`watcher: ${told}`);
  const rows = logLife?.gathered.rows ?? wholeOf(streams);
  const verdicts = [
    ...(logLife?.judge() ?? []),
    checkNodes(streams, remains, rows),
    ...checkEvents(rows, history),
    checkWatched(watcher.told, rows, revision),
    ...judgeHistory(history, forcedEnds(rows.map(seenEvent))),
  ];
  const seen = verdicts.map((verdict) => `${verdict.checker} ${verdict.seen}`).join(', ');
  say(`looked at: ${seen}`);
  const problems = verdicts.flatMap((verdict) => verdict.problems);
  for (const { checker, seen: count } of verdicts) {
    if (count === 0) problems.push(`${checker} had nothing to look at`);
  }
  return problems;
}

/** The recorded history before the checkers of the simulator. */
function judgeHistory(history: History, forced: ReadonlyMap<number, ForcedEnd>): Verdict[] {
  return [
    checkTokens(history),
    checkPlaces(history, RETENTION_MS),
    checkIdempotency(history, RETENTION_MS),
    checkBeliefs(history, forced),
    checkLinearizability(history),
  ];
}

function report(users: Users, faults: RealFaults, say: (line: string) => void): void {
  const { history, outages, callers } = users;
  const counts = [...faults.counts].map(([name, count]) => `${name} ${count}`);
  const total = [...faults.counts.values()].reduce((sum, count) => sum + count, 0);
  say(`${history.operations.length} operations under ${total} faults: ${counts.join(', ')}`);
  const kinds = new Map<string, number>();
  for (const { kind } of history.operations) kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
  say([...kinds].map(([kind, count]) => `${kind} ${count}`).join(', '));
  const [now, later, behind] = [0, 1, 2].map((when) => {
    return callers.reduce((sum, { repeats }) => sum + (repeats[when] ?? 0), 0);
  });
  const twice = callers.reduce((sum, caller) => sum + caller.twice, 0);
  say(`asked again: ${now} at once, ${later} later, ${behind} behind a leader's death;`);
  const cut = callers.reduce((sum, caller) => sum + caller.cut, 0);
  say(`sent twice at once: ${twice}; cut within their frame: ${cut}`);
  for (const line of outages.report()) say(line);
}

function keep(history: History, say: (line: string) => void): void {
  const directory = projectFile('dist-test/chaos');
  mkdirSync(directory, { recursive: true });
  const file = path.join(directory, 'history.jsonl');
  writeFileSync(file, history.toLines());
  say(`history: ${path.relative(projectFile(''), file)}`);
}
