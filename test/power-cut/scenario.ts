/** What the recorded cluster lives through. Every step waits for a state, never for a time. */
import { ok } from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { demandSnapshot } from '../../src/ops/recovery/request-snapshot.js';
import { Commands } from '../../src/schema/commands.js';
import { ErrorCode, OutcomeCode } from '../../src/schema/errors.js';
import { generateKeyFile } from '../../src/storage/encryption/master-key.js';
import { TAIL_BLOCKS } from '../../src/storage/limits.js';
import { operationOf } from '../../src/wire/client/encode.js';
import type { Reply } from '../../src/wire/client/reply-decoder.js';
import type { PackValue } from '../../src/wire/msgpack/writer.js';
import { acquireOperation, grantIn, releaseOperation } from '../cluster/acceptance/operations.js';
import { endpointOf, RawConnection } from '../cluster/acceptance/raw-connection.js';
import type { Cluster } from '../cluster/harness/cluster.js';
import { compact } from '../cluster/harness/compact.js';
import { LeaderCaller } from '../cluster/harness/leader-caller.js';
import { reservePorts } from '../cluster/harness/ports.js';
import { endWait } from '../cluster/harness/restored-cluster.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { TOPICS, type Topic } from './plan.js';
import { STALE_LOCK_FILE } from './replay.js';
import type { Rig } from './rig.js';
import { BACKUP, clusterOf, MEMBERS, MOUNTED_BACKUP, RESTORED, type Site } from './sites.js';
import type { KeyFiles } from './trace.js';

/** No lease ends by itself during a run. */
export const TTL_MS = 3_600_000;
const SNAPSHOT_MS_MAX = 60_000;
const ADMISSION_MS_MAX = 90_000;

/** A leader that is short of CPU sheds requests, which says nothing about the locks. */
export function callAdmitted(caller: LeaderCaller, operation: PackValue[]): Promise<Reply> {
  const ask = async (): Promise<Reply | null> => {
    const reply = await caller.call(operation);
    return reply.code === ErrorCode.Overloaded ? null : reply;
  };
  return waitFor('a request to be admitted', ask, ADMISSION_MS_MAX);
}

/** The clients and the operator of one recorded cluster. */
class Actors {
  /** The greatest token so far. */
  token = 0;
  private names = 0;

  private constructor(
    private readonly rig: Rig,
    private readonly sites: readonly Site[],
    readonly cluster: Cluster,
  ) {}

  static async start(rig: Rig, sites: readonly Site[]): Promise<Actors> {
    const actors = new Actors(rig, sites, await rig.startCluster(sites));
    const lock = path.join(rig.directoryOf(sites[0]!), 'state/lock.mdb');
    fs.copyFileSync(lock, path.join(rig.recording, STALE_LOCK_FILE));
    return actors;
  }

  /** Each caller takes a lock in each round. One keeps its locks, and the others release them. */
  async work(rounds = 3, callers = 3): Promise<void> {
    const caller = new LeaderCaller(this.cluster);
    for (let round = 0; round < rounds; round += 1) {
      // Entries vary in size from a part of a sector to several pages.
      const metadata = Buffer.alloc(round % 3 === 0 ? 1 : 1_000, round + 1);
      const visits = Array.from({ length: callers }, (_, at) => {
        return this.visit(caller, metadata, at > 0);
      });
      await Promise.all(visits);
    }
    caller.close();
  }

  /** Writes more frames than the write-ahead tail holds, and then groups too large for it. */
  async overflowTail(): Promise<void> {
    await this.work(0.6 * TAIL_BLOCKS, 2);
    await this.work(2, 150);
  }

  /** Also rolls the segment, and moves the older log and snapshot into the history. */
  async snapshot(nodeIds = this.cluster.runningIds): Promise<void> {
    await this.cluster.settled();
    await Promise.all(nodeIds.map((nodeId) => this.snapshotOf(nodeId)));
  }

  /** Ends a node in good order, and starts it again. A leader causes an election. */
  async restart(nodeId: number, keys?: KeyFiles): Promise<void> {
    await this.cluster.terminate(nodeId);
    if (keys !== undefined) this.rig.keys.set(this.site(nodeId).disk, keys);
    await this.cluster.restart(nodeId);
    await this.work(1);
  }

  /** Gives the leader entries that nobody else has, in two segments, and then replaces them. */
  async truncate(): Promise<void> {
    const { cluster } = this;
    const leader = await cluster.leader();
    await cluster.settled();
    const withhold = `${this.rig.traceFile}.withhold-${this.site(leader).disk}`;
    fs.writeFileSync(withhold, '');
    const connection = await RawConnection.open(cluster.endpoint(leader));
    const append = async (): Promise<void> => {
      const before = await this.counter(leader, 'last_index');
      const name = this.newName();
      // It is never answered, and fails when the leader stops.
      connection.call(acquireOperation(name, name, TTL_MS)).catch(() => undefined);
      await waitFor('an entry', async () => (await this.counter(leader, 'last_index')) > before);
    };
    await append();
    await this.snapshotOf(leader);
    await append();
    await cluster.terminate(leader);
    connection.close();
    fs.rmSync(withhold);
    await this.work(1);
    await cluster.restart(leader);
    await cluster.settled();
  }

  /** A follower misses entries that the others then drop, so it must fetch a snapshot. */
  async install(nodeId: number): Promise<void> {
    await this.cluster.terminate(nodeId);
    await this.work();
    await compact(this.cluster);
    await this.cluster.restart(nodeId);
    await this.cluster.settled();
    await this.work(1);
  }

  /**
   * Kills a follower just before it flushes `pattern`, on its way to a snapshot. The next process
   * sees files that are not durable, and must not rely on them.
   */
  async killBeforeFlush(pattern: string): Promise<void> {
    const { cluster, rig } = this;
    const nodeId = await cluster.follower();
    const site = this.site(nodeId);
    await cluster.settled();
    fs.writeFileSync(`${rig.traceFile}.kill`, path.join(site.disk, site.path, pattern));
    await waitFor(`a flush of ${pattern}`, async () => {
      if (!cluster.runningIds.includes(nodeId)) return true;
      await this.work(1);
      await this.snapshotOf(nodeId);
      return false;
    });
    await cluster.restart(nodeId);
    rig.note(site, { is: 'killed' });
    await this.work();
    await this.snapshot([nodeId]);
    await this.work(1);
    rig.note(site, { is: 'recovered' });
  }

  /** Fills the history beyond its bound, so that its oldest part is dropped. */
  async trimHistory(): Promise<void> {
    const history = path.join(this.rig.directoryOf(this.site(1)), 'history');
    const segments = (): string[] => (fs.existsSync(history) ? fs.readdirSync(history) : []);
    const seen = new Set<string>();
    while (seen.size - segments().length < 2) {
      await this.work(6, 40);
      await this.snapshot();
      for (const name of segments()) seen.add(name);
    }
  }

  async backUp(site: Site, keys: KeyFiles): Promise<void> {
    const { rig, cluster, token } = this;
    rig.keys.set(site.disk, keys);
    const from = ['--endpoints', cluster.endpointList];
    await rig.command(site, ['backup', '--to', rig.directoryOf(site), ...from]);
    rig.note(site, { is: 'finished', token });
  }

  /** A kill could fall between a call and its record. */
  async stop(): Promise<void> {
    const leader = await this.cluster.leader();
    const followers = this.cluster.runningIds.filter((nodeId) => nodeId !== leader);
    await Promise.all([leader, ...followers].map((nodeId) => this.cluster.terminate(nodeId)));
  }

  private async visit(caller: LeaderCaller, metadata: Buffer, releases: boolean): Promise<void> {
    const [site, name] = [this.site(1), this.newName()];
    const fields = { name, ttlMs: TTL_MS, waitMs: 60_000, metadata };
    const reply = await callAdmitted(
      caller,
      operationOf(Commands.Acquire, fields, { request: name }),
    );
    const { token, leaseId } = grantIn(reply);
    this.rig.note(site, { is: 'granted', name, token });
    this.token = Math.max(this.token, token);
    if (!releases) return;
    this.rig.note(site, { is: 'releasing', name });
    const { code } = await callAdmitted(caller, releaseOperation(`end-${name}`, leaseId));
    ok(code === OutcomeCode.Ok, `a release was answered with ${code}`);
    this.rig.note(site, { is: 'released', name });
  }

  private async snapshotOf(nodeId: number): Promise<void> {
    const { appliedIndex } = await this.cluster.status(nodeId);
    const peer = endpointOf(this.cluster.peerEndpoint(nodeId));
    const { index } = await demandSnapshot(peer, appliedIndex, SNAPSHOT_MS_MAX);
    this.rig.note(this.site(nodeId), { is: 'snapshot', index });
  }

  private async counter(nodeId: number, name: string): Promise<number> {
    return (await this.cluster.status(nodeId)).counters[name] ?? 0;
  }

  private site(nodeId: number): Site {
    return this.sites[nodeId - 1]!;
  }

  private newName(): string {
    this.names += 1;
    return `${this.site(1).disk}/${this.names}`;
  }
}

/** The second snapshot moves the first into the history. */
async function begin(rig: Rig, sites: readonly Site[], nodeIds?: number[]): Promise<Actors> {
  const actors = await Actors.start(rig, sites);
  for (let round = 0; round < 2; round += 1) {
    await actors.work();
    await actors.snapshot(nodeIds);
  }
  await actors.work();
  return actors;
}

/** Only one node takes snapshots, because each costs as much as a start. */
async function brief(rig: Rig, sites: readonly Site[]): Promise<void> {
  const actors = await begin(rig, sites, [1]);
  await actors.stop();
}

async function restore(rig: Rig, keys: KeyFiles, token: number): Promise<void> {
  const [peer, client] = await reservePorts(2);
  const members = ['--peers', `1=127.0.0.1:${peer}`, '--clients', `1=127.0.0.1:${client}`];
  const to = path.dirname(rig.directoryOf(RESTORED));
  const places = ['--from', rig.directoryOf(BACKUP), '--to', to];
  rig.keys.set(RESTORED.disk, keys);
  await rig.command(RESTORED, ['restore', ...places, ...members, '--copy']);
  rig.note(RESTORED, { is: 'finished', token });
  const actors = await Actors.start(rig, clusterOf(RESTORED.disk));
  await endWait(actors.cluster);
  await actors.trimHistory();
  await actors.stop();
}

async function whole(rig: Rig): Promise<void> {
  const [first = '', second = ''] = ['first.key', 'second.key'].map((name) => {
    generateKeyFile(path.join(rig.recording, name));
    return path.join(rig.recording, name);
  });
  const actors = await begin(rig, MEMBERS);
  const { cluster } = actors;
  await actors.overflowTail();
  rig.withoutTail.add(MEMBERS[2]!.disk);
  await actors.restart(3);
  await actors.truncate();
  rig.withoutTail.clear();
  await actors.killBeforeFlush('log');
  await actors.killBeforeFlush('history');
  await actors.install(await cluster.follower());
  await actors.backUp(MOUNTED_BACKUP, {});
  for (const nodeId of cluster.nodeIds) await actors.restart(nodeId, { current: first });
  await actors.overflowTail();
  await actors.snapshot();
  await actors.killBeforeFlush('snapshots');
  await actors.killBeforeFlush('history/snapshots');
  await actors.restart(await cluster.leader(), { current: second, previous: first });
  await actors.truncate();
  await actors.install(await cluster.follower());
  await actors.snapshot();
  await actors.backUp(BACKUP, { current: second });
  await actors.stop();
  await restore(rig, { current: second }, actors.token);
}

export interface Scenario {
  /** Leaves no process running. */
  record(rig: Rig): Promise<void>;
  readonly topics: readonly Topic[];
}

export const WHOLE: Scenario = { record: whole, topics: TOPICS };
export const BRIEF: Scenario = {
  record: (rig) => brief(rig, MEMBERS),
  topics: TOPICS.slice(0, TOPICS.indexOf('first start') + 1),
};
/** The same with a cluster of one node, whose states cannot be started as real nodes. */
export const ALONE: Scenario = { ...BRIEF, record: (rig) => brief(rig, MEMBERS.slice(0, 1)) };

function oneStep(
  sites: readonly Site[],
  step: 'overflowTail' | 'truncate',
  topic: Topic,
): Scenario {
  const record = async (rig: Rig): Promise<void> => {
    const actors = await Actors.start(rig, sites);
    await actors.work();
    await actors[step]();
    await actors.stop();
  };
  return { record, topics: [topic] };
}

export const OVERFLOWING = oneStep(MEMBERS.slice(0, 1), 'overflowTail', 'append');
export const TRUNCATING = oneStep(MEMBERS, 'truncate', 'truncation');
export const WITHOUT_TAIL: Scenario = {
  ...ALONE,
  record: (rig) => {
    rig.withoutTail.add(MEMBERS[0]!.disk);
    return ALONE.record(rig);
  },
};
