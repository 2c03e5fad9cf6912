/** Walks forward through a trace, and writes out the state that a cut leaves on a disk. */
import fs from 'node:fs';
import path from 'node:path';
import { Prng } from '../../src/collections/prng.js';
import { DiskModel, type Tree } from './disk-model.js';
import type { Survival } from './file-model.js';
import { Promises } from './promises.js';
import { SITES } from './sites.js';
import { readTrace, type TraceRecord } from './trace.js';

/** With the recording, this determines every byte of a state. */
export interface Cut {
  /** How many records of the trace precede it. */
  readonly position: number;
  readonly disk: string;
  readonly seed: number;
}

/** The files of a recording. */
export const TRACE_FILE = 'trace';
/** A copy of the lock.mdb of a running node. */
export const STALE_LOCK_FILE = 'stale-lock.mdb';

export const ALL_SURVIVES: Survival = {
  name: () => true,
  size: () => true,
  write: () => () => true,
};

/** The chances, in tenths, that a change survives. The extremes find most faults. */
const CHANCES = [0, 0, 2, 5, 8, 10];

export function survivalOf(prng: Prng): Survival {
  const draw = (): (() => boolean) => {
    const tenths = CHANCES[prng.below(CHANCES.length)]!;
    return () => prng.below(10) < tenths;
  };
  const [name, size, data] = [draw(), draw(), draw()];
  const isTorn = prng.below(2) === 0;
  const wholeWrite = (): (() => boolean) => {
    const survives = data();
    return () => survives;
  };
  return { name, size, write: isTorn ? () => data : wholeWrite };
}

export class Replay {
  readonly model = new DiskModel();
  readonly records: readonly TraceRecord[];
  private readonly promised = new Map(SITES.map(({ disk }) => [disk, new Promises()]));
  private readonly staleLock: Buffer;
  private position = 0;

  constructor(recording: string) {
    this.records = readTrace(path.join(recording, TRACE_FILE));
    this.staleLock = fs.readFileSync(path.join(recording, STALE_LOCK_FILE));
  }

  promises(disk: string): Promises {
    return this.promised.get(disk)!;
  }

  advanceTo(position: number): void {
    if (position < this.position) throw new Error('a replay cannot go back');
    for (; this.position < position; this.position += 1) {
      const record = this.records[this.position]!;
      this.model.apply(record);
      if (record.note !== null) this.promises(record.note.disk).add(record.note);
    }
  }

  /** Replaces `directory` with what the cut leaves of its disk. */
  write({ position, disk, seed }: Cut, directory: string): Tree {
    this.advanceTo(position);
    const prng = new Prng(seed);
    const tree = this.model.cut(disk, survivalOf(prng));
    this.writeTree(tree, directory, prng);
    return tree;
  }

  /** Replaces `directory`. `prng` decides which of LMDB's lock files are left from a process. */
  writeTree(tree: Tree, directory: string, prng: Prng): void {
    fs.rmSync(directory, { recursive: true, force: true });
    fs.mkdirSync(directory, { recursive: true });
    const written = new Map<object, string>();
    for (const [name, file] of tree) {
      const location = path.join(directory, name);
      if (file === null) fs.mkdirSync(location);
      else if (written.has(file)) fs.linkSync(written.get(file)!, location);
      else {
        const isStale = file.isMapped && prng.below(2) === 0;
        fs.writeFileSync(location, isStale ? this.staleLock : file.content.head);
        fs.truncateSync(location, file.content.size);
        written.set(file, location);
      }
    }
  }
}

function hasContent(file: string, head: Buffer, size: number): boolean {
  const real = fs.readFileSync(file);
  if (real.length !== size || !real.subarray(0, head.length).equals(head)) return false;
  // The rest is all zeros if it begins with one and equals itself shifted by a byte.
  const rest = real.subarray(head.length);
  return rest.length === 0 || (rest[0] === 0 && rest.subarray(1).equals(rest.subarray(0, -1)));
}

/**
 * Shows that the recorder missed nothing: the whole trace must yield the real files below `root`,
 * byte for byte. Returns how many it compared, or throws.
 */
export function proveComplete(recording: string, root: string): number {
  const replay = new Replay(recording);
  replay.advanceTo(replay.records.length);
  let files = 0;
  for (const { disk } of SITES) {
    const tree = replay.model.cut(disk, ALL_SURVIVES);
    const real = fs.readdirSync(path.join(root, disk), { recursive: true, encoding: 'utf8' });
    const odd = real.find((name) => !tree.has(name));
    if (odd !== undefined) throw new Error(`the recorder missed the creation of ${disk}/${odd}`);
    for (const [name, file] of tree) {
      if (!real.includes(name)) throw new Error(`the recorder missed the end of ${disk}/${name}`);
      if (file === null || file.isMapped) continue;
      if (!hasContent(path.join(root, disk, name), file.content.head, file.content.size)) {
        throw new Error(`the recorder missed a write to ${disk}/${name}`);
      }
      files += 1;
    }
  }
  return files;
}
