/**
 * The replicated lock state machine. Each entry runs the expiry sweep and then its commands.
 *
 * It is deterministic: the same entries give the same digest on every node. A rejected command
 * yields an outcome code, not an exception. The reads are in machine-reader.ts.
 *
 * Every call runs to its end, unless the caller limits the steps with `allowSteps`. It must then
 * call `resume` until that returns true, before each command and before the end of the entry.
 */

import { assert } from '../../collections/assert.js';
import type { ShrinkPass } from '../../collections/sparse-slots.js';
import type { Settings } from '../../schema/settings.js';
import type { Command } from './command.js';
import { dispatch } from './commands/dispatch.js';
import type { EventBatch } from './event.js';
import { enterLevel } from './feature-levels.js';
import type { CompletionBatch } from './grants/completion.js';
import { beginSweep } from './grants/sweep.js';
import { OUT_OF_STEPS } from './jobs.js';
import { MachineReader } from './machine-reader.js';
import { MachineState } from './machine-state.js';
import type { Outcome } from './outcome.js';
import { restartGrace } from './restart-grace.js';
import { jumpTo } from './revision-jump.js';
import type { CommandQueue } from './runs/command-queue.js';
import type { Run } from './runs/run.js';
import { fillRun } from './runs/run-rules.js';
import { type RestoreInputs, restoredState } from './snapshot/restored-state.js';
import { writeSnapshot } from './snapshot/writer.js';
import { digestOf, flushDigest } from './state-digest.js';
import { DigestMode } from './tables/digest-column.js';
import type { Table } from './tables/table.js';
import { type ShrinkOptions, shrinkTables, sparseTables } from './tables/table-shrink.js';

export class LockMachine extends MachineReader {
  /** True if the last command was abandoned, so that the next `apply` repeats it. */
  private isInterrupted = false;

  /**
   * `digestKey`: four u32, the same on every node. `hashSeeds`: two u32 private to this node; they
   * affect only index layout. `state`: a state restored from a snapshot; empty by default.
   */
  constructor(
    settings: Settings,
    digestKey: Uint32Array,
    hashSeeds: Uint32Array = new Uint32Array(2),
    state = new MachineState({ ...settings }, digestKey, hashSeeds),
  ) {
    super(state);
  }

  /** An empty machine for a worker, which takes few digests: see DigestMode.OnDemand. */
  static forWorker(settings: Settings, digestKey: Uint32Array): LockMachine {
    const hashSeeds = new Uint32Array(2);
    const state = new MachineState({ ...settings }, digestKey, hashSeeds, DigestMode.OnDemand);
    return new LockMachine(settings, digestKey, hashSeeds, state);
  }

  /** Events of the entry being applied, in revision order; valid until the next beginEntry. */
  get events(): EventBatch {
    return this.state.events;
  }
  /** Waits that ended in the entry being applied; valid until the next beginEntry. */
  get completions(): CompletionBatch {
    return this.state.completions;
  }

  /** Activates a higher feature level, starting with the next entry. */
  raiseLevel(level: number): void {
    assert(level > this.state.featureLevel, 'the feature level never falls along the log');
    enterLevel(this.state, level);
  }

  /**
   * Opens entry `index` with its stamp (ms of cluster time, never falling) and its 128 random bits:
   * raises the counter above `revisionFloor`, forgets idle locks beyond the setting and frees what
   * is overdue.
   */
  beginEntry(
    index: number,
    stampMs: number,
    entropy0: number,
    entropy1: number,
    entropy2: number,
    entropy3: number,
    revisionFloor = 0,
    restartsGrace = false,
  ): void {
    const { state } = this;
    assert(index === state.appliedIndex + 1, 'apply: entries come in order, each once');
    assert(stampMs >= state.now, 'I8: cluster time never falls along the log');
    if (restartsGrace) restartGrace(state, stampMs);
    state.appliedIndex = index;
    state.now = stampMs;
    state.setEntropy(entropy0, entropy1, entropy2, entropy3);
    state.events.clear();
    state.completions.clear();
    state.releasePassingNames();
    state.store.packSparse();
    if (!state.isDrained) {
      state.checkedLocks.clear();
      state.checkedSessions.clear();
    }
    jumpTo(state, revisionFloor);
    beginSweep(state);
    state.jobs.run();
  }

  /** Sets the number of steps after which the machine pauses: 1 or more, or Infinity. */
  allowSteps(steps: number): void {
    this.state.jobs.stepsLeft = steps;
  }

  /** A running count of the records that loops and searches have visited. */
  get visits(): number {
    return this.state.jobs.visits;
  }

  /** True if the next command may be applied without a call of `resume`. */
  get isReady(): boolean {
    const { jobs } = this.state;
    return jobs.stepsLeft > 0 && jobs.isIdle;
  }

  /** Continues the work that was paused. Returns true once none is left. */
  resume(): boolean {
    const { jobs } = this.state;
    return this.trimDigest() && jobs.run();
  }

  /**
   * Carries one command out; `outcome` is reset and filled. Returns false if the steps ran out
   * before it had an outcome: the same command must then be applied again after `resume`.
   */
  apply(command: Command, outcome: Outcome): boolean {
    const { state } = this;
    const { jobs } = state;
    assert(jobs.isIdle, 'apply: the work before a command is finished');
    if (!this.isInterrupted) state.events.position += 1;
    outcome.reset();
    outcome.kind = command.kind;
    outcome.entryTime = state.now;
    try {
      dispatch(state, command, outcome);
    } catch (error) {
      if (error !== OUT_OF_STEPS) throw error;
      this.isInterrupted = true;
      return false;
    }
    this.isInterrupted = false;
    state.isWindowChecked = false;
    if (!jobs.isIdle) jobs.run();
    jobs.stepsLeft -= 1;
    return true;
  }

  /**
   * The fast path: applies commands of the queue until it declines one, or the steps run out. Each
   * leaves a row in `run`, in place of an outcome and an event. Returns true if it has declined the
   * first of the queue, which must then go to `apply`.
   */
  applyRun(queue: CommandQueue, run: Run): boolean {
    const { state } = this;
    assert(state.jobs.isIdle && !this.isInterrupted, 'apply: the work before a run is finished');
    return fillRun(state, queue, run);
  }

  /** Closes the entry. Events and completions not dropped stay readable until the next one. */
  endEntry(): void {
    assert(this.state.jobs.isIdle && !this.isInterrupted, 'apply: an entry ends after its work');
    this.trimDigest();
  }

  /** Hashes the changed records beyond DIGEST_LEFT_MAX a table. False if the steps ran out. */
  private trimDigest(): boolean {
    const { jobs, tables } = this.state;
    for (let at = 0; at < tables.length; at += 1) {
      const { digest } = tables[at] as Table;
      const { excess } = digest;
      if (excess <= 0) continue;
      const records = Math.min(excess, Math.max(0, jobs.stepsLeft));
      digest.flushUpTo(records);
      jobs.stepsLeft -= records;
      if (records < excess) return false;
    }
    return true;
  }

  /**
   * 128 bits, in hex, over every logical record and counter: equal on two nodes exactly when their
   * states are (docs/ARCHITECTURE.md).
   */
  digest(): string {
    return digestOf(this.state);
  }

  /**
   * Hashes up to `recordsMax` changed records of each kind. Returns true once digest() has little
   * left to do.
   */
  flushDigest(recordsMax: number): boolean {
    return flushDigest(this.state, recordsMax);
  }

  /** Frees some of the memory between strings, as the start of each entry does. */
  packStrings(): void {
    this.state.store.packSparse();
  }

  sparseTables(spareRows: number): number {
    return sparseTables(this.state, spareRows);
  }

  /** A pass that frees the memory of sparse tables. Take its steps only between two entries. */
  shrinkTables(options: ShrinkOptions): ShrinkPass {
    return shrinkTables(this.state, options);
  }

  /** Rehashes up to `slotsMax` records between entries. Returns how many were corrupted. */
  scrubMemory(slotsMax: number): number {
    // While a job raises the feature level, stored hashes are not those of the records.
    return this.state.jobs.isIdle ? this.state.memoryScrub.step(slotsMax) : 0;
  }

  /** The initial machine of a new cluster that is restored from this state (I2). */
  restored(inputs: RestoreInputs, digestKey: Uint32Array): LockMachine {
    const hashSeeds = new Uint32Array(2);
    const state = restoredState(this.state, inputs, digestKey, hashSeeds);
    return new LockMachine(state.settings, digestKey, hashSeeds, state);
  }

  /**
   * Writes the state as chunks of about `chunkBytesMax` bytes, each valid until `emit` returns.
   * Blocks until done, so it must not run on a thread that serves requests.
   */
  writeSnapshot(chunkBytesMax: number, emit: (chunk: Uint8Array) => void): void {
    writeSnapshot(this.state, chunkBytesMax, emit);
  }
}
