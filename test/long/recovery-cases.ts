/**
 * Failure scenarios on five real nodes, with the recovery commands of docs/operations and their
 * timings. The commands run at once, so the times exclude detection by an operator.
 */
import fs from 'node:fs';
import path from 'node:path';
import { Target } from '../../loadtest/cluster/target.js';
import { ClosedLoop } from '../../loadtest/loads/closed-loop.js';
import { type Client, connect } from '../../src/client/index.js';
import { HeldLocks } from '../cluster/acceptance/held-locks.js';
import { acquireOperation, grantIn } from '../cluster/acceptance/operations.js';
import { PROBE_LOCK, Probe } from '../cluster/acceptance/probe.js';
import { RawConnection } from '../cluster/acceptance/raw-connection.js';
import { runCli } from '../cluster/harness/cli.js';
import { Cluster } from '../cluster/harness/cluster.js';
import { damageLog } from '../cluster/harness/damage.js';
import { waitFor } from '../cluster/harness/wait-for.js';

/** What a failure cost. */
export interface Cost {
  /** Acknowledged changes that are lost. */
  readonly lost: number;
  /** ms without an acknowledged operation, 0 when none was missed for longer than a commit. */
  readonly outageMs: number;
  /** ms from the failure until all nodes are there and have the same state. */
  readonly wholeMs: number;
}

export interface FailureCase {
  readonly failure: string;
  /** What the operator does. */
  readonly wayBack: string;
  /** False: not one acknowledged change may be lost. */
  readonly mayLose: boolean;
  measure(): Promise<Cost>;
}

const HELD = 500;
const TTL_MS = 3_600_000;
const WHOLE_MS_MAX = 60_000;
const SNAPSHOT_ENTRIES = 300;
const NODE_WORDS = ['--snapshot-entries', String(SNAPSHOT_ENTRIES), '--log-tail-entries', '20'];
/** Operations that make nearly all the log that the defaults allow between two snapshots. */
const LONG_LOG_OPERATIONS = 4_000_000;
const LONG_LOG_MS_MAX = 300_000;
const GRACE = '2s';
const MEMBERS = 5;
const CONSENT = '--i-know-that-acknowledged-operations-may-be-lost';
/** Of commands that end before they are asked about: nothing has to be torn down. */
const NO_TEST = { teardown: () => undefined };

/** Five nodes with locks that are held, and somebody who sees whether there is service. */
class Stage {
  readonly held = new HeldLocks();
  private names = 0;

  private constructor(
    readonly cluster: Cluster,
    readonly client: Client,
    readonly probe: Probe,
  ) {}

  static async with<T>(use: (stage: Stage) => Promise<T>, words = NODE_WORDS): Promise<T> {
    const cluster = await Cluster.start({ nodeArguments: () => words });
    const { endpoints } = cluster;
    const client = await connect({ endpoints, deadlineMs: WHOLE_MS_MAX });
    const probe = await Probe.start(endpoints);
    try {
      const stage = new Stage(cluster, client, probe);
      await stage.hold(HELD);
      return await use(stage);
    } finally {
      await probe.stop();
      await client.close();
      await cluster.close();
    }
  }

  /** Acquires locks that stay held. */
  async hold(count: number): Promise<void> {
    const leader = await this.cluster.leader();
    const connection = await RawConnection.open(this.cluster.endpoint(leader));
    this.names += 1;
    await this.held.acquire(connection, `held/${this.names}`, count, TTL_MS);
    connection.close();
  }

  get newestRevision(): number {
    return Math.max(...this.held.kept.map(({ revision }) => revision));
  }

  async follower(): Promise<number> {
    const leader = await this.cluster.leader();
    return this.cluster.nodeIds.find((nodeId) => nodeId !== leader) as number;
  }

  /** Waits for service and for all nodes; what was acknowledged before has to be there. */
  async cost(brokenAt: number): Promise<Cost> {
    await this.probe.serviceSince(performance.now(), 10, WHOLE_MS_MAX);
    const outageMs = this.probe.longestGap(brokenAt, performance.now());
    await this.probe.stop();
    await this.cluster.settled(WHOLE_MS_MAX);
    const wholeMs = performance.now() - brokenAt;
    return { lost: (await this.held.missing(this.client)).length, outageMs, wholeMs };
  }

  async killAndStart(nodeIds: readonly number[]): Promise<Cost> {
    const brokenAt = performance.now();
    await Promise.all(nodeIds.map((nodeId) => this.cluster.kill(nodeId)));
    // A machine that comes back does so at once; without the others nobody would be missed.
    if (nodeIds.length * 2 < MEMBERS) await this.probe.serviceSince(performance.now(), 1);
    await Promise.all(nodeIds.map((nodeId) => this.cluster.restart(nodeId)));
    return this.cost(brokenAt);
  }
}

async function holdfast(...words: string[]): Promise<string> {
  const { status, out, err } = await runCli(NO_TEST, words);
  if (status !== 0) throw new Error(`${words.join(' ')} ended with ${status}: ${out}${err}`);
  return out;
}

const leaderKilled = (): Promise<Cost> =>
  Stage.with(async (stage) => stage.killAndStart([await stage.cluster.leader()]));

const twoKilled = (): Promise<Cost> =>
  Stage.with(async (stage) => {
    return stage.killAndStart([await stage.cluster.leader(), await stage.follower()]);
  });

const allKilled = (): Promise<Cost> =>
  Stage.with((stage) => stage.killAndStart(stage.cluster.nodeIds));

/** A start applies the log behind its snapshot: nodes take turns, so only some have all of it. */
const allKilledBehindLoad = (): Promise<Cost> =>
  Stage.with(async (stage) => {
    const { cluster } = stage;
    const leader = await Target.at(cluster.endpointList).leader();
    const shape = { connections: 8, inflight: 2_048, names: 100_000, sessionTtlMs: TTL_MS };
    const load = new ClosedLoop({ leader, ...shape });
    await load.open();
    load.meter.isRecording = true;
    load.start();
    const isLong = (): boolean => load.meter.operations >= LONG_LOG_OPERATIONS;
    await waitFor('a long log', isLong, LONG_LOG_MS_MAX);
    await load.stop();
    await load.close();
    return stage.killAndStart(cluster.nodeIds);
  }, []);

const diskLost = (): Promise<Cost> =>
  Stage.with(async (stage) => {
    const { cluster } = stage;
    const victim = await stage.follower();
    const brokenAt = performance.now();
    await cluster.kill(victim);
    fs.rmSync(cluster.dataDirectory(victim), { recursive: true });
    const { disk, peer, client } = await cluster.join(victim);
    const joining = ['--disk', disk, '--peer', peer, '--client', client, '--reason', 'disk lost'];
    const where = ['--endpoints', cluster.endpointList];
    await holdfast('member', 'replace', String(victim), ...joining, ...where);
    return stage.cost(brokenAt);
  });

const directoryDamaged = (): Promise<Cost> =>
  Stage.with(async (stage) => {
    const { cluster } = stage;
    const victim = await stage.follower();
    const where = ['--endpoints', cluster.endpointList];
    const http = cluster.httpUrl(victim).replace('http://', '');
    // A scrub seals what is written so far.
    await holdfast('verify', '--scrub', '--http', http, ...where);
    const brokenAt = performance.now();
    await cluster.kill(victim);
    damageLog(cluster.dataDirectory(victim), PROBE_LOCK);
    await holdfast('repair', '--folder', cluster.dataDirectory(victim), ...where);
    await cluster.restart(victim);
    return stage.cost(brokenAt);
  });

/** Starts what was written below `directory`; resolves when a lock is granted again. */
async function startNew(directory: string): Promise<void> {
  const cluster = await Cluster.start({
    logLevel: 'warn',
    prepareDirectory: (nodeId, place) => {
      fs.renameSync(path.join(directory, `node-${nodeId}`), path.join(place, 'data'));
    },
  });
  try {
    await holdfast(
      'admin',
      'shorten-grace',
      GRACE,
      '--reason',
      'stopped',
      '--endpoints',
      cluster.endpointList,
    );
    const connection = await RawConnection.open(cluster.endpoint(await cluster.leader()));
    grantIn(await connection.call(acquireOperation('again', 'again', TTL_MS, WHOLE_MS_MAX)));
    connection.close();
    await cluster.settled(WHOLE_MS_MAX);
  } finally {
    await cluster.close();
  }
}

/** `--peers` and `--clients` of the new cluster; its nodes are told their ports at their start. */
function newMembers(): string[] {
  const list = (port: number): string => {
    return Array.from({ length: MEMBERS }, (_, at) => `${at + 1}=127.0.0.1:${port + at}`).join();
  };
  return ['--peers', list(7_601), '--clients', list(7_401)];
}

/** Kills all, makes a new cluster by `command` and starts it. */
async function madeAnew(stage: Stage, words: readonly string[], directory: string): Promise<Cost> {
  const { cluster, newestRevision } = stage;
  const brokenAt = performance.now();
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)));
  const to = path.join(directory, 'new');
  const out = await holdfast(...words, '--to', to, '--reason', 'lost', ...newMembers(), '--json');
  const { revision_before: kept } = JSON.parse(out) as { revision_before: number };
  await startNew(to);
  const wholeMs = performance.now() - brokenAt;
  return { lost: Math.max(0, newestRevision - kept), outageMs: wholeMs, wholeMs };
}

const majorityLost = (): Promise<Cost> =>
  Stage.with(async (stage) => {
    const { cluster } = stage;
    const survivors = cluster.nodeIds.slice(0, 2);
    const directories = survivors.flatMap((nodeId) => ['--folder', cluster.dataDirectory(nodeId)]);
    return madeAnew(stage, ['unsafe-recover', ...directories, CONSENT], cluster.directory);
  });

const allLost = (): Promise<Cost> =>
  Stage.with(async (stage) => {
    const { cluster } = stage;
    const backup = path.join(cluster.directory, 'backup');
    const from = ['--endpoints', cluster.endpointList, '--peers', cluster.peerEndpoint(1)];
    await holdfast('backup', '--to', backup, ...from);
    await stage.hold(HELD);
    return madeAnew(stage, ['restore', '--from', backup], cluster.directory);
  });

const CERTAIN = { mayLose: false };
/** What the survivors, or the backup, do not know is gone. */
const UNCERTAIN = { mayLose: true };

export const CASES: readonly FailureCase[] = [
  { failure: 'the leader is killed', wayBack: 'none', ...CERTAIN, measure: leaderKilled },
  { failure: 'two are killed, one leads', wayBack: 'none', ...CERTAIN, measure: twoKilled },
  { failure: 'all five are killed', wayBack: 'start them', ...CERTAIN, measure: allKilled },
  {
    failure: 'all five, behind 4,000,000 operations',
    wayBack: 'start them',
    ...CERTAIN,
    measure: allKilledBehindLoad,
  },
  { failure: 'a disk is lost', wayBack: '`member replace`', ...CERTAIN, measure: diskLost },
  { failure: 'a folder is damaged', wayBack: '`repair`', ...CERTAIN, measure: directoryDamaged },
  {
    failure: 'a majority is lost for ever',
    wayBack: '`unsafe-recover`',
    ...UNCERTAIN,
    measure: majorityLost,
  },
  { failure: 'all but a backup is lost', wayBack: '`restore`', ...UNCERTAIN, measure: allLost },
];
