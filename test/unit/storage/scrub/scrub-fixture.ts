/** A bootstrapped data directory with log, snapshots and history, and helpers that damage it. */
import fs from 'node:fs';
import path from 'node:path';
import type { Test } from 'tap';
import { defaultSettings } from '../../../../src/schema/settings.js';
import { receivedFrom } from '../../../../src/storage/failed-write.js';
import { historyDirectory } from '../../../../src/storage/history/history-directory.js';
import { type LmdbLog, openLog } from '../../../../src/storage/log/log.js';
import { segmentDirectory } from '../../../../src/storage/log/segment-files.js';
import type { BootstrapRecord } from '../../../../src/wire/disk/bootstrap-record.js';
import { encodeBootstrap } from '../../../../src/wire/disk/bootstrap-record.js';
import type { CompactionTask } from '../../../../src/workers/compaction.js';
import {
  compact,
  keepSegments,
  keepSnapshots,
  publishDraft,
} from '../../../../src/workers/jobs.js';
import { LogDriver } from '../../../conformance/log-driver.js';
import { CLUSTER_ID, lockEntry } from '../snapshots/snapshot-maker.js';

const NO_BOUND = 2 ** 40;
/** A log takes so many append requests before one of them must be durable. */
const APPENDS_AT_ONCE = 100;
/** Entries before a snapshot that stay in the log. */
const TAIL = 30;
/** About 110 entries a segment. */
export const SEGMENT_BYTES = 20_000;

export interface FixtureOptions {
  /** A snapshot is made at each of these indices. */
  readonly snapshots?: readonly number[];
  /** The last entry. */
  readonly last?: number;
  /** False: what a snapshot makes superfluous is deleted. */
  readonly keepsHistory?: boolean;
  readonly isBootstrapped?: boolean;
  /** Entries before a snapshot that stay in the log; TAIL by default. */
  readonly tail?: number;
  /** Where; a directory of the test's own by default, one for each test. */
  readonly directory?: string;
}

/** The bootstrap record of a cluster of three in which node 1 has this disk. */
export function bootstrapRecordOf(diskId: Uint8Array, clusterId = CLUSTER_ID): BootstrapRecord {
  const members = [1, 2, 3].map((nodeId) => ({
    nodeId,
    diskId: nodeId === 1 ? diskId : new Uint8Array(16).fill(nodeId),
    peer: `127.0.0.1:${7_600 + nodeId}`,
    client: `127.0.0.1:${7_400 + nodeId}`,
    zone: null,
    isLearner: false,
  }));
  const rest = { membersIndex: 0, settings: defaultSettings(), featureLevel: 1 };
  return { clusterId, members, ...rest };
}

export interface OpenFixture {
  readonly directory: string;
  readonly log: LmdbLog;
  readonly driver: LogDriver;
  /** Adds entries up to an index; what was added is committed but for the last. */
  append(to: number): Promise<void>;
  /** Makes a snapshot, as the node does, and drops what it makes superfluous. */
  snapshot(index: number): Promise<void>;
}

/**
 * Makes a snapshot of a sealed log and drops all but `tail` of the entries before it, with the jobs
 * that a node runs. They run on this thread, which saves the start of a worker.
 *
 * @param bytesMax the bound on the history; 0 keeps none
 */
export async function compactTo(
  log: LmdbLog,
  task: Pick<CompactionTask, 'dataDirectory' | 'index' | 'baseIndex'>,
  tail: number,
  bytesMax: number,
): Promise<void> {
  const { dataDirectory, index } = task;
  const settings = defaultSettings();
  receivedFrom(await compact({ ...task, clusterId: CLUSTER_ID, settings, chunkBytes: 5_000 }));
  publishDraft({ dataDirectory, index });
  if (bytesMax > 0) keepSegments({ dataDirectory, index: index - tail });
  await log.dropBefore(index - tail);
  keepSnapshots({ dataDirectory, index, bytesMax });
}

/** Opens a directory below the test's own, and writes it. */
export async function openFixture(t: Test, options: FixtureOptions = {}): Promise<OpenFixture> {
  const { snapshots = [], last = 0, keepsHistory = true, isBootstrapped = true } = options;
  const { tail = TAIL } = options;
  const directory = options.directory ?? path.join(t.testdir({}), 'data');
  const { log, state, identity } = await openLog({
    directory,
    nodeId: 1,
    segmentBytesMax: SEGMENT_BYTES,
    onFatal: (reason) => t.fail(reason),
  });
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  if (isBootstrapped)
    await log.storeBootstrapRecord(encodeBootstrap(bootstrapRecordOf(identity.diskId)));
  await driver.append({ hardState: { term: 1, votedFor: 1 } });
  let at = 0;
  let baseIndex = 0;
  const append = async (to: number): Promise<void> => {
    while (at < to) {
      at += 1;
      const id = driver.give({ entries: [lockEntry(at)], commitIndex: at - 1 });
      if (at % APPENDS_AT_ONCE === 0 || at === to) await driver.durable(id);
    }
  };
  const snapshot = async (index: number): Promise<void> => {
    await log.seal();
    await compactTo(
      log,
      { dataDirectory: directory, index, baseIndex },
      tail,
      keepsHistory ? NO_BOUND : 0,
    );
    baseIndex = index;
  };
  for (const index of snapshots) {
    await append(index + 5);
    await snapshot(index);
  }
  await append(last);
  return { directory, log, driver, append, snapshot };
}

/** The same, closed as a node leaves it. */
export async function makeFixture(t: Test, options: FixtureOptions = {}): Promise<string> {
  const { directory, log } = await openFixture(t, options);
  await log.close();
  return directory;
}

export function flipAt(file: string, offset: number): void {
  const bytes = fs.readFileSync(file);
  bytes[offset]! ^= 1;
  // In place: the file keeps its inode, and whoever has it open sees the new byte.
  const handle = fs.openSync(file, 'r+');
  fs.writeSync(handle, bytes, offset, 1, offset);
  fs.closeSync(handle);
}

/** Segments of a directory by their first index. */
export function segmentsOf(directory: string): number[] {
  if (!fs.existsSync(directory)) return [];
  const names = fs.readdirSync(directory).filter((name) => name.startsWith('segment-'));
  return names.map((name) => Number(name.slice('segment-'.length))).sort((a, b) => a - b);
}

export function logOf(dataDirectory: string): string {
  return path.join(dataDirectory, 'log');
}

/** Flips a bit in the name that the entry of `index` locks. Returns the segment that has it. */
export function damageEntry(dataDirectory: string, index: number): string {
  for (const parent of [logOf(dataDirectory), historyDirectory(dataDirectory)]) {
    const first = segmentsOf(parent).findLast((each) => each <= index);
    if (first === undefined) continue;
    const directory = segmentDirectory(parent, first);
    const file = path.join(directory, 'data.mdb');
    // The bytes of a name may be in a page that is free: each of them is damaged.
    const bytes = fs.readFileSync(file);
    const name = Buffer.from(`name-${index}`);
    const isWhole = (at: number): boolean =>
      !/[0-9]/.test(String.fromCharCode(bytes[at + name.length] ?? 0));
    let hits = 0;
    for (let at = bytes.indexOf(name); at >= 0; at = bytes.indexOf(name, at + 1)) {
      if (!isWhole(at)) continue;
      flipAt(file, at);
      hits += 1;
    }
    if (hits > 0) return directory;
  }
  throw new Error(`entry ${index} is in no segment`);
}

/** Every file below a directory with its size and time of change. */
export function treeOf(directory: string): string[] {
  const lines: string[] = [];
  for (const name of fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort()) {
    const { size, mtimeMs } = fs.statSync(path.join(directory, name));
    lines.push(`${name} ${size} ${mtimeMs}`);
  }
  return lines;
}
