/** The position in an entry that takes several turns to apply, and the entries read from disk. */
import { CommandQueue } from '../../core/locks/runs/command-queue.js';
import { Run } from '../../core/locks/runs/run.js';
import type { Entry } from '../../core/raft/message.js';
import { EntryReader } from '../../wire/disk/entry.js';

export class ApplyProgress {
  /** The entry after `appliedIndex` while it is partly applied, else null. */
  entry: Entry | null = null;
  readonly reader = new EntryReader();
  /** The operations that the reader has passed, and that have no outcome yet. */
  readonly queue = new CommandQueue();
  readonly run = new Run();
  /** Operations of `entry` that have their outcome. */
  position = 0;
  /** True if the general path has begun the first of the queue, and paused before its outcome. */
  isInterrupted = false;
  /** When this node finished its last entry, on its own clock. */
  endedAtUs: number | null = null;
  /** Consecutive committed entries that were read from disk because memory no longer had them. */
  fromDisk: readonly Entry[] = [];

  /** True while the machine is inside an entry. It must not be read, digested or copied then. */
  get isInEntry(): boolean {
    return this.entry !== null;
  }

  /** Returns the entry at `index` if it was read from disk. The last one frees them all. */
  takeFromDisk(index: number): Entry | undefined {
    const { fromDisk } = this;
    if (fromDisk.length === 0) return undefined;
    const at = index - (fromDisk[0] as Entry).index;
    if (at < 0 || at >= fromDisk.length - 1) this.fromDisk = [];
    return fromDisk[at];
  }
}
