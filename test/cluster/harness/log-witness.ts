/**
 * Reads the committed log from the nodes' files with lmdb and replays it in the naive machine of
 * test/model, sharing only SipHash and the reader of the write-ahead tail with the product.
 * Segments are hard-linked so that compaction cannot remove them.
 */
import fs from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';
import { open } from 'lmdb';
import type { Settings } from '../../../src/schema/settings.js';
import { ifThere } from '../../../src/storage/if-exists.js';
import { readIdentity } from '../../../src/storage/scrub/state-check.js';
import { tailRecordsAfter } from '../../../src/storage/scrub/tail-records.js';
import { NaiveMachine } from '../../model/naive-machine.js';
import { floorIn, levelIn, operationsOf, stampIn } from '../../sim/checkers/logged-operation.js';
import { Reader } from '../../sim/checkers/model.js';
import type { Cluster } from './cluster.js';

/** A segment lives from one snapshot to the next but one, far longer than this. */
const LOOK_MS = 25;
const RECORD = { checked: 4, term: 8, data: 25 } as const;
const TYPES: Readonly<Record<number, string>> = {
  ...['', 'granted', 'ended', 'queued', 'left'],
  23: 'jumped',
};

/** One change, in the names that the audit stream has. */
export interface Change {
  readonly revision: number;
  readonly type: string;
  readonly name: string;
  readonly fencing_token: number;
  readonly place: number;
  readonly log_index: number;
  readonly cluster_time: number;
}

/** An entry, and the nodes that have it at its index. */
interface Copy {
  readonly term: bigint;
  readonly data: Buffer;
  readonly nodeIds: Set<number>;
}

export class LogWitness {
  /** Node ids by the directory that holds their hard links. */
  private readonly kept = new Map<string, number>();
  private readonly timer = setInterval(() => this.keepSegments(), LOOK_MS).unref();

  /**
   * Create it before the first compaction, with the `settings` that the cluster was bootstrapped
   * with.
   */
  constructor(
    private readonly cluster: Cluster,
    private readonly settings: Settings,
  ) {}

  /** Kills the nodes; gives every change of the entries 1 … `lastIndex`, which are committed. */
  async changesUpTo(lastIndex: number): Promise<Change[]> {
    await Promise.all(this.cluster.nodeIds.map((nodeId) => this.cluster.kill(nodeId)));
    clearInterval(this.timer);
    this.keepSegments();
    const copies = await this.readCopies();
    const [machine, reader] = [new NaiveMachine(this.settings), new Reader()];
    const changes: Change[] = [];
    for (let index = 1; index <= lastIndex; index += 1) {
      // I10: what is committed is on a majority; what a deposed leader left is on fewer.
      const [copy] = (copies.get(index) ?? []).sort((a, b) => b.nodeIds.size - a.nodeIds.size);
      if (copy === undefined) throw new Error(`no log has entry ${index}`);
      changes.push(...replay(machine, reader, index, copy.data));
    }
    return changes;
  }

  private keepSegments(): void {
    for (const nodeId of this.cluster.nodeIds) {
      const log = path.join(this.cluster.dataDirectory(nodeId), 'log');
      for (const name of ifThere(() => fs.readdirSync(log), [])) {
        if (!name.startsWith('segment-')) continue;
        ifThere(() => this.keep(nodeId, path.join(log, name, 'data.mdb')), undefined);
      }
    }
  }

  private keep(nodeId: number, file: string): void {
    const directory = path.join(this.cluster.directory, 'witness', String(fs.statSync(file).ino));
    if (this.kept.has(directory)) return;
    fs.mkdirSync(directory, { recursive: true });
    fs.linkSync(file, path.join(directory, 'data.mdb'));
    this.kept.set(directory, nodeId);
  }

  private async readCopies(): Promise<Map<number, Copy[]>> {
    const copies = new Map<number, Copy[]>();
    const add = (nodeId: number, index: number, value: Buffer): void => {
      const isSound = crc32(value.subarray(RECORD.checked)) === value.readUInt32BE();
      if (!isSound) throw new Error(`entry ${index} of node ${nodeId} is damaged`);
      const term = value.readBigUInt64BE(RECORD.term);
      const known = copies.get(index) ?? [];
      const same = known.find((copy) => copy.term === term);
      same?.nodeIds.add(nodeId);
      if (same !== undefined) return;
      const data = Buffer.from(value.subarray(RECORD.data));
      copies.set(index, [...known, { term, data, nodeIds: new Set([nodeId]) }]);
    };
    const form = { encoding: 'binary', keyEncoding: 'binary', overlappingSync: false } as const;
    for (const [directory, nodeId] of this.kept) {
      const database = open<Buffer, Buffer>(directory, { ...form, noSubdir: false });
      for (const { key, value } of database.getRange({ start: Buffer.alloc(8) })) {
        add(nodeId, Number(Buffer.from(key).readBigUInt64BE()), value);
      }
      await database.close();
    }
    for (const nodeId of this.cluster.nodeIds) {
      const directory = this.cluster.dataDirectory(nodeId);
      const tail = tailRecordsAfter(directory, readIdentity(directory).state, 0);
      if (typeof tail === 'string') throw new Error(`the tail of node ${nodeId}: ${tail}`);
      for (const [index, value] of tail) add(nodeId, index, Buffer.from(value));
    }
    return copies;
  }
}

function replay(machine: NaiveMachine, reader: Reader, index: number, data: Buffer): Change[] {
  const entry = { log_index: index, cluster_time: stampIn(data) };
  machine.beginEntry(entry.cluster_time, levelIn(data), floorIn(data));
  reader.learn(machine, data);
  for (const operation of operationsOf(data)) {
    machine.applyCommand(reader.commandOf(operation));
    reader.learn(machine, data);
  }
  return machine.endEntry([]).events.map(({ kind, revision, name, token, place }) => {
    const type = TYPES[kind] ?? `kind ${kind}`;
    return { revision, type, name, fencing_token: token, place, ...entry };
  });
}

/** The differences between the delivered events and the log's changes; empty if they match. */
export function differences(
  events: readonly (Change & { readonly id: string })[],
  changes: readonly Change[],
): string[] {
  const faults: string[] = [];
  const ids = new Set(events.map(({ id }) => id)).size;
  if (ids !== changes.length) faults.push(`${ids} distinct ids, ${changes.length} changes`);
  if (ids !== events.length) faults.push(`${ids} distinct ids in ${events.length} events`);
  for (const [at, change] of changes.entries()) {
    const [got, wanted] = [JSON.stringify(events[at], Object.keys(change)), JSON.stringify(change)];
    if (got !== wanted) return [...faults, `delivered ${got}, the log has ${wanted}`];
  }
  return faults;
}
