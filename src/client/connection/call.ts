/**
 * One operation across all its attempts: its result, its deadline, and whether an attempt may have
 * taken effect. A call settles once and ignores later results.
 */

import type { Link, LinkedList } from '../../collections/linked-list.js';
import { ACKNOWLEDGED_SINGLES_MAX } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { ClientContext } from '../context.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { LazyResult } from '../results.js';
import type { Acknowledgement, Sequences } from '../session/sequences.js';
import { Alarm } from '../time/alarm.js';
import type { Instant } from '../time/clock.js';
import { errorOf, malformed } from './reply.js';
import { type OwnRequest, type Sample, sampleOf } from './time-sample.js';

/** The connection that a call was sent on. */
export interface Carrier {
  /** `host:port` of the node. */
  readonly address: string;
  /** Stops waiting for the reply to `call`. */
  forget(call: Call): void;
}

/** A session that must be attached to a connection before its calls are sent there. */
export interface Binding {
  readonly key: string;
  /** Called once for each attach. */
  attachOperation(): PackValue[];
  /** The reply holds the session's deadline, its TTL and whether it has ended. */
  onAttached(reply: Reply): void;
  /** The cluster no longer knows the session. */
  onGone(error: HoldfastError): void;
}

/** Receives a call's result without a promise. */
export interface CallListener {
  /** Called while the reply is delivered. */
  onResult(reply: Reply): void;
  /** Called in a microtask, because calls fail in the middle of other work. */
  onFailure(error: HoldfastError): void;
  /** Called for each QUEUED reply. */
  onQueued?(): void;
  /** Called for each SHARD_MOVING. False fails the call, which is otherwise resent. */
  onMoving?(): boolean;
  /** Called when the call is resent because the cluster's window has refused it. */
  onWindowFull?(): void;
}

/** A listener of two functions. */
export class CallCallbacks implements CallListener {
  constructor(
    readonly onResult: CallListener['onResult'],
    readonly onFailure: CallListener['onFailure'],
  ) {}
}

export interface CallSpec {
  /** The operation as MessagePack elements; element 3 is replaced by the acknowledgement. */
  readonly operation: PackValue[];
  /** Time from now until the call fails. */
  readonly deadlineMs: number;
  /** What "now" is, if the caller has just read the clock. */
  readonly startMs?: number;
  /**
   * True when the operation is written to the log, so an unanswered attempt may have taken effect.
   */
  readonly isLogged: boolean;
  /** Added to the deadline when the operation is queued for a lock. */
  readonly waitMs?: number;
  /** The session that the connection must be attached to. */
  readonly binding?: Binding | undefined;
  /** The source of the acknowledgements that each attempt carries. */
  readonly sequences?: Sequences | undefined;
  /** A follower may answer. */
  readonly isRead?: boolean;
  /** Renewals, releases and cancels are sent first and are exempt from the retry budget. */
  readonly isEssential?: boolean;
  /** The operation's request id, if this client made it up. */
  readonly request?: OwnRequest | undefined;
  /** Background work, such as a renewal. Its span starts a new trace. */
  readonly isOwnWork?: boolean;
  readonly listener?: CallListener;
  /** The call is not resent on another connection. */
  readonly isPinned?: boolean;
  /** The operation has expired on purpose. It has no effect, and that refusal is its result. */
  readonly isTimeProbe?: boolean;
}

/** Index of the acknowledgement in a logged operation. */
const ACKNOWLEDGED_ELEMENT = 3;

/** A call's own copy of its spec, so that the caller's literal is garbage at once. */
class KeptSpec {
  readonly operation: PackValue[];
  readonly isLogged: boolean;
  readonly waitMs: number | undefined;
  readonly binding: Binding | undefined;
  readonly sequences: Sequences | undefined;
  readonly isRead: boolean | undefined;
  readonly isEssential: boolean | undefined;
  readonly request: OwnRequest | undefined;
  readonly isOwnWork: boolean | undefined;
  readonly listener: CallListener | undefined;
  readonly isPinned: boolean | undefined;
  readonly isTimeProbe: boolean | undefined;

  constructor(spec: CallSpec) {
    this.operation = spec.operation;
    this.isLogged = spec.isLogged;
    this.waitMs = spec.waitMs;
    this.binding = spec.binding;
    this.sequences = spec.sequences;
    this.isRead = spec.isRead;
    this.isEssential = spec.isEssential;
    this.request = spec.request;
    this.isOwnWork = spec.isOwnWork;
    this.listener = spec.listener;
    this.isPinned = spec.isPinned;
    this.isTimeProbe = spec.isTimeProbe;
  }
}

/**
 * Nothing that lives as long as a call or a lease is made by an object or array literal. If most
 * objects of one literal survive a collection, as they do in a burst of requests, V8 allocates all
 * later ones in the old generation. There they keep whole requests alive long after their end.
 */
export class Call {
  readonly spec: KeptSpec;
  /** When the first attempt was written. */
  firstSentAt: Instant | undefined;
  /** When the newest attempt was written. */
  lastSentAt: Instant | undefined;
  /** What the successful reply proves about time. */
  sample: Sample | undefined;
  /** The connection on which a reply is awaited. */
  connection: Carrier | undefined;
  correlation = 0;
  /** The connection on which the reply arrived. */
  answeredBy: Carrier | undefined;
  /** Error replies so far, for the back-off. */
  refusals = 0;
  isSettled = false;
  isQueued = false;
  hasWaited = false;
  /** The cluster has refused an attempt's single acks, so later attempts send none. */
  hasRefusedSingles = false;
  /** Included in the message of a timeout. */
  lastError: HoldfastError | undefined;

  readonly #context: ClientContext;
  readonly #alarm: Alarm;
  #deadlineAtMs: number;
  #acknowledgement: Acknowledgement | undefined;
  /** An attempt was written and is not answered yet. */
  #isAttempting = false;
  /** An attempt was lost without an answer. */
  #wasLost = false;
  #link: Link<Call> | undefined;
  #queueLink: Link<Call> | undefined;
  readonly #result = new LazyResult<Reply>();

  constructor(context: ClientContext, spec: CallSpec) {
    this.spec = new KeptSpec(spec);
    this.#context = context;
    const nowMs = spec.startMs ?? context.clock.nowMs();
    this.#deadlineAtMs = nowMs + spec.deadlineMs;
    this.#alarm = new Alarm(context.alarms, () => this.#wake());
    this.#alarm.wakeWithin(spec.deadlineMs, nowMs);
  }

  /** Created on first use. Its rejection counts as handled, because a call may be abandoned. */
  get result(): Promise<Reply> {
    return this.#result.promise;
  }

  /** Keeps the call in `calls` until it settles. */
  join(calls: LinkedList<Call>): void {
    this.#link = calls.add(this);
  }

  /** Keeps the call in `queue` until it settles, or until its link is removed. */
  waitIn(queue: LinkedList<Call>): void {
    this.#queueLink = queue.add(this);
  }

  /** True when an attempt of a logged operation was written whose outcome is not known. */
  get mayHaveEffect(): boolean {
    return this.spec.isLogged && this.hasLostAttempt && this.spec.isTimeProbe !== true;
  }

  /** True when an attempt was never answered: it may still be applied, even after a later one. */
  get hasLostAttempt(): boolean {
    return this.#wasLost || this.#isAttempting;
  }

  get wasSent(): boolean {
    return this.firstSentAt !== undefined;
  }

  /** Time until the call fails, at least 0. */
  remainingMs(nowMs = this.#context.clock.nowMs()): number {
    return Math.max(0, this.#deadlineAtMs - nowMs);
  }

  /** Extends the deadline by `waitMs`, once. */
  beginWait(): void {
    if (!this.hasWaited) this.#deadlineAtMs += this.spec.waitMs ?? 0;
    this.hasWaited = true;
  }

  /** Handles a QUEUED reply. */
  queued(): void {
    this.beginWait();
    this.isQueued = true;
    this.#endAcknowledgement(true);
    this.spec.listener?.onQueued?.();
  }

  /** Starts an attempt. Returns the operation with the current acknowledgements. */
  encode(sentAt: Instant): PackValue[] {
    this.firstSentAt ??= sentAt;
    this.lastSentAt = sentAt;
    this.#isAttempting = true;
    const { sequences, operation, request } = this.spec;
    if (request !== undefined) request.firstSentAt ??= sentAt;
    if (sequences === undefined) return operation;
    const acknowledgement =
      operation[0] === CommandKind.Acknowledge
        ? sequences.acknowledgeLowest()
        : sequences.acknowledge(this.hasRefusedSingles ? 0 : ACKNOWLEDGED_SINGLES_MAX);
    this.#acknowledgement = acknowledgement;
    const { cumulative, singles } = acknowledgement;
    operation[ACKNOWLEDGED_ELEMENT] = singles.length === 0 ? cumulative : [cumulative, ...singles];
    return operation;
  }

  /** Takes the sample of a successful reply, and shares it with the client's other calls. */
  takeSample(reply: Reply): void {
    if (!this.spec.isLogged) return;
    this.sample = sampleOf(reply, this.firstSentAt, this.spec.request);
    if (this.sample !== undefined) this.#context.observe(this.sample);
  }

  /** The sample of a call whose success always gives one. Throws BAD_REQUEST `reply`. */
  get provenSample(): Sample {
    if (this.sample === undefined) throw malformed('it has no cluster time of its own');
    return this.sample;
  }

  /** The current attempt was answered. `wasApplied`: the cluster applied all of its acks. */
  attemptAnswered(wasApplied: boolean): void {
    this.#isAttempting = false;
    this.#endAcknowledgement(wasApplied);
  }

  /** The node replied UNKNOWN_OUTCOME. */
  attemptUnknown(): void {
    this.#wasLost = true;
  }

  /** The current attempt will not be answered, and may or may not have taken effect. */
  attemptLost(): void {
    if (this.#isAttempting) this.#wasLost = true;
    this.#isAttempting = false;
    this.#endAcknowledgement(false);
  }

  settle(reply: Reply): void {
    if (this.#finish(reply)) this.spec.listener?.onResult(reply);
  }

  fail(error: HoldfastError): void {
    const { listener } = this.spec;
    if (this.#finish(error) && listener)
      void Promise.resolve().then(() => listener.onFailure(error));
  }

  #finish(outcome: Reply | HoldfastError): boolean {
    if (this.isSettled) return false;
    this.isSettled = true;
    this.#alarm.cancel();
    this.#endAcknowledgement(false);
    this.connection?.forget(this);
    this.#link?.remove();
    this.#queueLink?.remove();
    this.#result.settle(outcome);
    return true;
  }

  #endAcknowledgement(wasApplied: boolean): void {
    const acknowledgement = this.#acknowledgement;
    if (acknowledgement === undefined) return;
    this.#acknowledgement = undefined;
    if (wasApplied) this.spec.sequences?.confirm(acknowledgement);
    else this.spec.sequences?.requeue(acknowledgement);
  }

  #wake(): number {
    const remaining = this.remainingMs();
    if (remaining > 0) return remaining;
    this.fail(deadlineError(this));
    return Number.POSITIVE_INFINITY;
  }
}

/** Settles a call that is not logged and is not retried. */
export function settleWith(call: Call, reply: Reply): void {
  call.attemptAnswered(false);
  if (reply.code === ErrorCode.Ok) call.settle(reply);
  else call.fail(errorOf(reply, false));
}

function deadlineError(call: Call): HoldfastError {
  const why = call.lastError === undefined ? '' : `; last: ${call.lastError.message}`;
  const cause = call.lastError;
  if (call.mayHaveEffect) {
    const message = `no answer within the deadline, the operation may have taken effect${why}`;
    return new HoldfastError(ErrorCode.UnknownOutcome, { message, cause });
  }
  // The lack of a leader, or a quota that kept the call out, is more informative than the timeout.
  if (cause?.number === ErrorCode.NoQuorum || cause?.number === ErrorCode.Limit) {
    const { number, message, details, retryAfterMs } = cause;
    const retry = number === ErrorCode.Limit && { retryAfterMs };
    return new HoldfastError(number, { message, details, retryable: true, ...retry });
  }
  const message = `not answered within the deadline, without effect${why}`;
  return new HoldfastError(ErrorCode.DeadlinePassed, { message, cause, retryable: true });
}
