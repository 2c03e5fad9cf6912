/** One connected client as the workload uses it: every call and every lease is recorded. */
import type { Client } from '../../../src/client/client.js';
import type { HoldfastError } from '../../../src/client/errors.js';
import type { Lease } from '../../../src/client/lease/lease.js';
import type { AcquireOptions } from '../../../src/client/options.js';
import type { World } from '../world.js';
import { LOSS_CODES, TIMEOUT_CODES } from './checkers/calls.js';
import type { CallRecord, Claim } from './history.js';
import { pick } from './plan.js';
import type { SimProcess } from './process.js';
import type { Scene } from './scene.js';
import { Tenures } from './tenures.js';

/** A healthy cluster answers well within this, and may miss any shorter deadline. */
export const AMPLE_MS = 1_500;

export interface CallSpec {
  readonly what: string;
  readonly deadlineMs: number;
  /** Time in a queue, which is allowed on top of the deadline. */
  readonly waitMs?: number;
  /** A release or a session's close: after close() it may wait for the result of that. */
  readonly joinsClose?: boolean;
  /** Asked when the call settles: the error codes that its own circumstances account for. */
  readonly ownCodes?: () => readonly string[];
}

/** Ends a recorded call, without an argument as a success. Returns the code of the first use. */
export type Settle = (error?: unknown) => string;

/** By name and not by class, because a client with a planted bug has its own copy of the class. */
function isHoldfastError(error: unknown): error is HoldfastError {
  return error instanceof Error && error.name === 'HoldfastError';
}

/** Records the calls of one process, including those made before it has a client. */
export class CallRecorder {
  /** The deadline with which the process has called close(); undefined before. */
  closeDeadlineMs: number | undefined;
  private readonly open = new Map<CallRecord, number>();

  constructor(
    readonly scene: Scene,
    readonly process: SimProcess,
  ) {}

  get isClosing(): boolean {
    return this.closeDeadlineMs !== undefined;
  }

  get openCalls(): number {
    return this.open.size;
  }

  begin(spec: CallSpec): Settle {
    const { scene, process } = this;
    const { what, waitMs = 0, ownCodes, joinsClose = false } = spec;
    const deadlineMs = Math.max(spec.deadlineMs, (joinsClose && this.closeDeadlineMs) || 0);
    const shortestMs = Math.min(
      spec.deadlineMs,
      (joinsClose && this.closeDeadlineMs) || deadlineMs,
    );
    const record: CallRecord = {
      processId: process.id,
      what,
      startedUs: scene.world.nowUs,
      boundMs: deadlineMs + waitMs,
      tookMs: 0,
      code: '',
      message: '',
      ownCodes: [],
    };
    const startedMs = process.runningMs();
    this.open.set(record, startedMs);
    this.note(`calls ${what}`);
    return (error) => {
      if (!this.open.delete(record) || process.isKilled) return record.code;
      record.tookMs = process.runningMs() - startedMs;
      record.code = error === undefined ? 'OK' : isHoldfastError(error) ? error.code : 'FOREIGN';
      record.message = error instanceof Error ? error.message : '';
      record.ownCodes = this.ownCodes(ownCodes?.() ?? [], shortestMs);
      scene.history.calls.push(record);
      this.note(`${record.code} of ${what} ${record.message}`);
      return record.code;
    };
  }

  /** Makes one call. Resolves with its value, or with undefined when it failed. */
  async call<T>(spec: CallSpec, start: () => Promise<T>): Promise<T | undefined> {
    const settle = this.begin(spec);
    try {
      const value = await start();
      settle();
      return value;
    } catch (error) {
      settle(error);
      return undefined;
    }
  }

  /** The run is over: records the calls that never settled. */
  finish(): void {
    if (this.process.isKilled) return;
    for (const [record, startedMs] of this.open) {
      record.tookMs = this.process.runningMs() - startedMs;
      this.scene.history.calls.push(record);
    }
  }

  private ownCodes(given: readonly string[], deadlineMs: number): string[] {
    const { hasFaults, hasLargeBurst, hasPrimitives, slowLinkUs } = this.scene.plan;
    const codes = [...given];
    // Any shared name may be in use as a semaphore; the model judges each refusal.
    if (hasPrimitives) codes.push('MODE_MISMATCH');
    if (deadlineMs < AMPLE_MS) codes.push(...TIMEOUT_CODES);
    // The checker of renewals judges which leases a slow link may cost.
    if (slowLinkUs > 0) codes.push(...TIMEOUT_CODES, ...LOSS_CODES);
    if (this.isClosing) codes.push('SHUTTING_DOWN', ...LOSS_CODES);
    // An acquire whose deadline passes while it waits for the session's window says LIMIT.
    const mayTimeOut = hasFaults || codes.includes('DEADLINE_PASSED');
    if (hasLargeBurst && mayTimeOut) codes.push('LIMIT');
    return codes;
  }

  note(text: string): void {
    if (!this.process.isKilled) this.scene.note(`client ${this.process.id}: ${text}`);
  }
}

export class Caller {
  readonly scene: Scene;
  readonly world: World;
  readonly process: SimProcess;
  readonly tenures: Tenures;
  /** Every tag that this process has put into the metadata of an acquire. */
  readonly tags: string[] = [];
  /** Tags of the acquires that have not settled. */
  readonly pendingTags = new Set<string>();
  /** Own request ids in use, with their locks. After a kill the next process repeats them. */
  readonly ownRequests = new Map<string, string>();

  constructor(
    readonly calls: CallRecorder,
    readonly client: Client,
  ) {
    this.scene = calls.scene;
    this.world = calls.scene.world;
    this.process = calls.process;
    this.tenures = new Tenures(this.process, this.scene.history.tenures);
  }

  /** True while new work is to be started. */
  get isActive(): boolean {
    return this.scene.isWorkloadOn && !this.calls.isClosing;
  }

  /** A new name for an acquire, by which its lease is found in the log. */
  newTag(): string {
    const tag = `c${this.process.id}-${this.tags.length + 1}`;
    this.tags.push(tag);
    return tag;
  }

  sharedLock(): string {
    return pick(this.world, this.scene.plan.locks);
  }

  /** Mostly ample; else so short that it often passes while the request is under way. */
  drawDeadlineMs(): number {
    const { world } = this;
    if (world.chance(0.8)) return pick(world, [AMPLE_MS, AMPLE_MS, 3_000, 10_000]);
    const roundTripMs = Math.ceil(this.scene.plan.delayUs[1] / 500);
    return world.between(1, world.chance(0.7) ? roundTripMs + 2 : 400);
  }

  /** An acquire with the options `asked` has resolved with `lease`. */
  receive(lease: Lease, asked: AcquireOptions): void {
    const { mode, holdUntilMs } = lease;
    const { holdMsMin = 0, lockDelayMs = 0, holdMsMax } = asked;
    const keptOptions = { mode: asked.mode ?? 'exclusive', holdMsMin, lockDelayMs };
    const all = { ...keptOptions, ...(holdMsMax !== undefined && { holdMsMax }) };
    this.claim(lease, { kind: 'acquire', asked: all, mode, holdUntilMs });
    this.tenures.begin(lease, asked.session?.ttlMs);
    this.watch(lease);
  }

  /** From now on the checkers read the state of `lease`. */
  watch(lease: Lease): void {
    this.calls.note(`has ${lease.name} with token ${lease.token}`);
    this.scene.sampler.add(this.process, lease);
    this.forecast(lease);
  }

  /** Records that a call about `lease` has resolved. */
  claim({ token }: Lease, claim: Claim): void {
    const { process, scene, world } = this;
    if (process.isKilled) return;
    scene.history.resolutions.push({ atUs: world.nowUs, processId: process.id, token, claim });
  }

  /** Records the safe deadline of `lease` beside the cluster's own deadline for it. */
  forecast(lease: Lease): void {
    const { process, scene, world } = this;
    const { name, token } = lease;
    const remainingMs = lease.remainingMs();
    const earliestExpiryUs = scene.leases.earliestExpiryUs(name, token);
    if (process.isKilled || remainingMs === 0 || earliestExpiryUs === undefined) return;
    const times = { believedUntilUs: process.trueUsAfter(remainingMs), earliestExpiryUs };
    scene.history.forecasts.push({ atUs: world.nowUs, processId: process.id, token, ...times });
  }
}
