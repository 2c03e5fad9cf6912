/**
 * Schedules the disk scrub, a rate-limited background check that pauses while the node is behind.
 * The scrub only reads. Faults are reported in the log, the metrics and over HTTP, and the node
 * keeps serving from memory. Requested repairs are passed to the history.
 */

import { Worker } from 'node:worker_threads';
import { messageOf } from '../../collections/error-message.js';
import type { Logger } from '../../observe/logger.js';
import type { OptionalKeys } from '../../storage/encryption/cipher.js';
import type { HistoryFault } from '../../storage/history/history-directory.js';
import { FAULT_ROWS, FaultKind, type ScrubFault } from '../../storage/scrub/fault.js';
import type { ScrubResult } from '../../storage/scrub/scrub-pass.js';
import type { RepairRequest, ScrubService, ScrubStatus } from '../../storage/scrub/scrub-status.js';
import type { ScrubControl, ScrubReport, ScrubTask } from '../../workers/scrub-thread.js';
import {
  SCRUB_FAULTS_KEPT,
  SCRUB_POLL_MS,
  SCRUB_REST_MS,
  SCRUB_SPACING_MS,
  SCRUB_START_MS,
} from '../limits.js';

export interface NodeScrubOptions {
  readonly dataDirectory: string;
  readonly keys?: OptionalKeys;
  /** Bytes that a pass reads in a second; 0: there are no passes. */
  readonly bytesPerSecond: number;
  /** From the end of a pass to the next. */
  readonly pauseMs: number;
  /** Resolves when all appends so far are in sealed segments. */
  readonly seal: () => Promise<void>;
  /** Takes these files out of the history; never rejects. */
  readonly repairHistory: (
    faults: readonly HistoryFault[],
    repairRequest: RepairRequest,
  ) => Promise<void>;
  /** True while the node has more urgent things to do. */
  readonly isBehind: () => boolean;
  /** A snapshot job pauses only the passes that nobody waits for. */
  readonly hasSnapshotJob: () => boolean;
  readonly logger: Logger;
  /** SCRUB_START_MS, SCRUB_SPACING_MS, SCRUB_POLL_MS and SCRUB_REST_MS by default. */
  readonly startMs?: number;
  readonly spacingMs?: number;
  readonly pollMs?: number;
  readonly restMs?: number;
}

const NOTHING: ScrubResult = { segments: 0, snapshots: 0, faults: [] };

export class NodeScrub implements ScrubService {
  private worker: Worker | null = null;
  private timer: NodeJS.Timeout | null = null;
  private poll: NodeJS.Timeout | null = null;
  private isRunning = false;
  private isPaused = false;
  private isClosed = false;
  /** A pass was requested, and has not begun. */
  private isAsked = false;
  /** A command waits for the end of the current pass. */
  private isUrgent = false;
  /** Carried out before the next pass, which then shows the result. */
  private repairRequest: RepairRequest | null = null;
  private passes = 0;
  private passesFailed = 0;
  private failure = '';
  private bytes = 0;
  private passBytes = 0;
  private wholeAtMs = performance.now();
  private startedAtMs = Number.NEGATIVE_INFINITY;
  private last = NOTHING;
  /** Found by the current pass. */
  private found: ScrubFault[] = [];

  constructor(private readonly options: NodeScrubOptions) {}

  /** Schedules the first pass. */
  start(): void {
    this.schedule(this.options.startMs ?? SCRUB_START_MS);
  }

  /** Begins a pass in place of a routine one, or after a requested one: see ScrubService. */
  begin(): number {
    if (this.options.bytesPerSecond === 0 || this.isClosed) return 0;
    this.isAsked = true;
    // A thread cannot regain its priority without a privilege, so it is replaced.
    if (this.worker !== null && !this.isUrgent) this.abandonPass();
    if (this.isRunning) {
      this.isUrgent = true;
      return this.passes + 2;
    }
    this.scheduleNext();
    return this.passes + 1;
  }

  repair(repairRequest: RepairRequest): number {
    this.repairRequest = repairRequest;
    return this.begin();
  }

  get status(): ScrubStatus {
    const { isRunning, isPaused, passes, passesFailed, failure, bytes, last, found } = this;
    const known = new Set(last.faults.map(({ file, index }) => `${file} ${index}`));
    const fresh = found.filter(({ file, index }) => !known.has(`${file} ${index}`));
    return {
      isEnabled: this.options.bytesPerSecond > 0,
      isRunning,
      isPaused: isRunning && isPaused,
      passes,
      passesFailed,
      failure,
      bytes,
      ageMs: performance.now() - this.wholeAtMs,
      segments: last.segments,
      snapshots: last.snapshots,
      faults: [...last.faults, ...fresh].slice(0, SCRUB_FAULTS_KEPT),
    };
  }

  close(): void {
    this.isClosed = true;
    this.abandonPass();
  }

  private abandonPass(): void {
    this.isRunning = false;
    this.clearTimers();
    this.worker?.postMessage(null); // asks it to exit: terminate() can abort the process
    this.worker = null;
  }

  /** Spaces requested passes out, because each one seals a segment. */
  private scheduleNext(): void {
    const { spacingMs = SCRUB_SPACING_MS } = this.options;
    this.schedule(Math.max(0, spacingMs - (performance.now() - this.startedAtMs)));
  }

  private schedule(ms: number): void {
    if (this.options.bytesPerSecond === 0 || this.isClosed) return;
    if (this.timer !== null) clearTimeout(this.timer);
    this.timer = setTimeout(() => {
      this.timer = null;
      void this.run();
    }, ms);
    this.timer.unref();
  }

  private async run(): Promise<void> {
    const { dataDirectory, bytesPerSecond, restMs = SCRUB_REST_MS, seal, keys } = this.options;
    this.isRunning = true;
    const { repairRequest } = this;
    this.repairRequest = null;
    this.isUrgent = this.isAsked;
    this.isAsked = false;
    this.found = [];
    this.passBytes = 0;
    this.startedAtMs = performance.now();
    await seal();
    if (repairRequest !== null) await this.carryOut(repairRequest);
    if (this.isClosed) return;
    const { isUrgent } = this;
    const workerData: ScrubTask = { dataDirectory, bytesPerSecond, restMs, keys, isUrgent };
    const file = new URL('../../workers/scrub-thread.js', import.meta.url);
    let worker: Worker;
    try {
      worker = new Worker(file, { workerData });
    } catch (error) {
      this.endPass(null, messageOf(error));
      return;
    }
    this.worker = worker;
    worker.on('message', (report: ScrubReport) => {
      if (worker === this.worker) this.onReport(report);
    });
    worker.on('error', (error) => {
      if (worker === this.worker) this.endPass(null, error.message);
    });
    this.watchLoad();
  }

  private async carryOut(repairRequest: RepairRequest): Promise<void> {
    const faults = this.last.faults.filter(({ kind }) => kind === FaultKind.History);
    if (faults.length > 0 && !this.isClosed)
      await this.options.repairHistory(faults, repairRequest);
  }

  /** Pauses the thread while the node is behind. */
  private watchLoad(): void {
    const { isBehind, hasSnapshotJob, pollMs = SCRUB_POLL_MS } = this.options;
    this.isPaused = false;
    const poll = (): void => {
      const isPaused = isBehind() || (!this.isUrgent && hasSnapshotJob());
      if (isPaused === this.isPaused) return;
      this.isPaused = isPaused;
      const control: ScrubControl = { isPaused };
      this.worker?.postMessage(control);
    };
    poll();
    this.poll = setInterval(poll, pollMs);
    this.poll.unref();
  }

  private onReport(report: ScrubReport): void {
    if (report.kind === 'read') {
      this.bytes += report.bytes;
      this.passBytes += report.bytes;
    } else if (report.kind === 'fault') {
      this.onFault(report.fault);
    } else {
      this.endPass(report.result, '');
    }
  }

  private onFault(fault: ScrubFault): void {
    const { kind, file, index, found } = fault;
    const { means, remedy } = FAULT_ROWS[kind];
    if (this.found.length < SCRUB_FAULTS_KEPT) this.found.push(fault);
    this.options.logger.error({ kind, file, index, found, means, remedy }, 'the disk is damaged');
  }

  private endPass(result: ScrubResult | null, failure: string): void {
    const { logger, pauseMs } = this.options;
    this.isRunning = false;
    this.worker = null;
    this.passes += 1;
    this.failure = failure;
    this.clearTimers();
    const ms = Math.round(performance.now() - this.startedAtMs);
    if (result === null) {
      this.passesFailed += 1;
      logger.warn({ reason: failure }, 'the disk could not be checked');
    } else {
      const { segments, snapshots, faults } = result;
      this.last = { segments, snapshots, faults: faults.slice(0, SCRUB_FAULTS_KEPT) };
      this.wholeAtMs = performance.now();
      const bytes = this.passBytes;
      logger.info({ segments, snapshots, bytes, faults: faults.length, ms }, 'checked the disk');
    }
    this.found = [];
    if (this.isAsked) this.scheduleNext();
    else this.schedule(pauseMs);
  }

  private clearTimers(): void {
    if (this.timer !== null) clearTimeout(this.timer);
    if (this.poll !== null) clearInterval(this.poll);
    this.timer = null;
    this.poll = null;
  }
}
