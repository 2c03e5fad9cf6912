/**
 * Sends calls to one node, batching those of one event loop turn into few writes.
 *
 * A call is encoded only when it is written, so that its deadline and acknowledgements are current.
 * Retries are up to the listener, which receives the unanswered calls when the connection ends.
 */

import { CommandKind } from '../../schema/commands.js';
import type { Handshake } from '../../wire/client/handshake.js';
import {
  BadFrame,
  type ConnectionOptions,
  clampDeadline,
  ProtocolConnection,
} from '../../wire/client/protocol-connection.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { IDLE_MS, WRITE_REQUESTS_MAX } from '../bounds.js';
import type { ClientContext } from '../context.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { ignore } from '../mark-handled.js';
import { atEndOfTurn, elapsedMs, type Instant } from '../time/clock.js';
import { AnswerTimes } from './answer-times.js';
import { Call, settleWith } from './call.js';
import { type Greeted, Greeting } from './greeting.js';
import { reasonOf } from './unreachable.js';

export interface ConnectionListener {
  onReply(connection: Connection, call: Call, reply: Reply): void;
  /** A message to the whole connection (correlation id 0). */
  onNotice(connection: Connection, reply: Reply): void;
  /** `calls` are the unanswered ones, sent or not, in order. The listener takes them over. */
  onClosed(connection: Connection, calls: Call[], error: HoldfastError): void;
}

/** Observes a connection's writes and reads, in order to notice a silent node. */
export interface TrafficWatcher {
  onWritten(nowMs: number): void;
  /** Called after bytes have arrived. */
  onHeard(): void;
  /** `leftMs` is the time left to the program's most urgent call that ends an idle period. */
  onIdleEnd(leftMs: number): void;
}

export class Connection implements Greeted {
  /** Keys of the sessions that are attached to this connection. */
  readonly attached = new Set<string>();
  readonly greeting: Greeting;
  /** Empty until the connection has ended. */
  endReason = '';
  watcher: TrafficWatcher | undefined;
  readonly times: AnswerTimes;

  readonly #context: ClientContext;
  readonly #protocol: ProtocolConnection<Call>;
  /** The connection's own calls. The listener never sees them. */
  readonly #own = new Set<Call>();
  /** The waits and watches that the node has accepted. */
  readonly #queued = new Set<Call>();
  #batch: Call[] = [];
  /** The send time of the first call that the present read answers. */
  #answeredSentAt: Instant | undefined;
  /** The latest write, and the latest one after which bytes have arrived. */
  #writtenAt: Instant;
  #provenAt: Instant;
  #isFlushScheduled = false;
  #isAnswerDue = false;

  /** @param isPatient lets the handshake outlast its time while this process is overloaded */
  constructor(
    context: ClientContext,
    options: ConnectionOptions,
    public listener: ConnectionListener,
    isPatient = false,
  ) {
    const { clock, counters } = context;
    this.#context = context;
    this.#writtenAt = clock.read();
    this.#provenAt = this.#writtenAt;
    const dialledAtMs = this.#writtenAt.awakeMs;
    this.times = new AnswerTimes(dialledAtMs);
    this.greeting = new Greeting(context, options, this, isPatient);
    const greeted = { ...options, dial: this.greeting.dial };
    this.#protocol = new ProtocolConnection<Call>(greeted, {
      onHandshake: (reply, node) => {
        this.times.onHandshake(clock.nowMs() - dialledAtMs);
        this.greeting.onHandshake(reply, node);
      },
      onReply: (call, reply) => {
        // The time that an acquire has spent in a lock's queue says nothing about the connection.
        if (!call.isQueued) this.#answeredSentAt ??= call.lastSentAt;
        const isOwn = this.#own.size > 0 && this.#own.has(call);
        if (reply.code !== ErrorCode.Queued && reply.code !== ErrorCode.Watching) this.forget(call);
        else this.#queued.add(call);
        if (isOwn) this.#settleOwn(call, reply);
        else this.listener.onReply(this, call, reply);
      },
      onNotice: (reply) => {
        counters.notices += 1;
        this.listener.onNotice(this, reply);
      },
      onLateReply: () => {
        counters.lateReplies += 1;
      },
      onReceived: () => {
        this.times.heardAtMs = clock.nowMs();
        this.#isAnswerDue = false;
        this.#provenAt = this.#writtenAt;
        if (this.#answeredSentAt) this.times.onAnswer(this.#answeredSentAt.awakeMs);
        this.#answeredSentAt = undefined;
        this.watcher?.onHeard();
      },
      onWritable: () => this.#flush(),
      onClose: (error) => {
        if (error instanceof BadFrame) counters.badFrames += 1;
        this.#end(reasonOf(error));
      },
    });
  }

  get handshake(): Promise<Handshake | null> {
    return this.greeting.handshake;
  }

  get node(): Handshake | null {
    return this.greeting.node;
  }

  get address(): string {
    return this.#protocol.address;
  }

  get isClosed(): boolean {
    return this.#protocol.isClosed;
  }

  /** Stays true after the connection has ended. */
  get wasOpen(): boolean {
    return this.#protocol.wasOpen;
  }

  /** Includes calls that are not written yet, and acquires that wait in a lock's queue. */
  get unanswered(): number {
    return this.#protocol.pending.size;
  }

  /** The unanswered calls, without the waits and watches that the node has accepted. */
  get inFlight(): number {
    return this.unanswered - this.#queued.size;
  }

  /** True when requests were written and no byte has arrived since, even if all have timed out. */
  get isAnswerDue(): boolean {
    return this.#isAnswerDue;
  }

  /** True while the node owes an answer, other than the end of a wait or a watch. */
  get isWaiting(): boolean {
    return this.#isAnswerDue || this.inFlight > 0;
  }

  /** Time since the last byte arrived, not counting time when the connection was idle. */
  silentMs(): number {
    return this.#context.clock.nowMs() - this.times.heardAtMs;
  }

  send(call: Call): void {
    call.connection = this;
    call.correlation = this.#protocol.pending.add(call);
    this.#batch.push(call);
    if (this.#batch.length >= WRITE_REQUESTS_MAX) this.#flush();
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    atEndOfTurn(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  /**
   * Sends an operation that is not retried. The listener must settle its call. A caller that has
   * awaited something may find the connection ended, and then the request fails at once.
   */
  request(operation: PackValue[], deadlineMs: number): Promise<Reply> {
    const call = new Call(this.#context, { operation, deadlineMs, isLogged: false });
    if (this.isClosed) call.fail(this.#endError(ErrorCode.NoQuorum));
    else this.send(call);
    return call.result;
  }

  /** Like request(), but the connection settles the call itself. */
  ask(operation: PackValue[], deadlineMs: number): Promise<Reply> {
    if (this.isClosed) return Promise.reject(this.#endError(ErrorCode.NoQuorum));
    const call = new Call(this.#context, {
      operation,
      deadlineMs,
      isLogged: false,
      isPinned: true,
    });
    this.#own.add(call);
    this.send(call);
    return call.result;
  }

  afterAsks(): Promise<unknown> {
    return Promise.allSettled([...this.#own].map(({ result }) => result));
  }

  /** Resolves when the ping is answered or has failed. */
  ping(deadlineMs: number): Promise<unknown> {
    return this.ask([CommandKind.Ping], deadlineMs).catch(ignore);
  }

  /** Stops waiting for the reply to `call`. */
  forget(call: Call): void {
    if (call.connection !== this) return;
    call.connection = undefined;
    this.#protocol.pending.delete(call.correlation);
    if (this.#queued.size > 0) this.#queued.delete(call);
    if (this.#own.size > 0) this.#own.delete(call);
  }

  /** Removes the unanswered calls and returns them in the order they were sent. */
  takeUnanswered(): Call[] {
    const calls = this.#protocol.pending.values().filter((call) => !this.#own.has(call));
    for (const call of calls) {
      this.forget(call);
      call.attemptLost();
    }
    return calls;
  }

  /** Calls the listener's onClosed before it returns. Idempotent. */
  close(reason: string): void {
    if (this.isClosed) return;
    this.#protocol.close();
    this.#end(reason);
  }

  #settleOwn(call: Call, reply: Reply): void {
    this.times.pathMs = this.#context.clock.nowMs() - (call.lastSentAt?.awakeMs ?? 0);
    settleWith(call, reply);
  }

  #flush(): void {
    const protocol = this.#protocol;
    const batch = this.#batch;
    if (!protocol.isWritable || batch.length === 0) return;
    this.#batch = [];
    const sentAt = this.#context.clock.read();
    const wasIdle = protocol.pending.size === batch.length && !this.#isAnswerDue;
    if (wasIdle) this.times.heardAtMs = sentAt.awakeMs;
    const wasWaiting = this.#isAnswerDue || this.inFlight > batch.length;
    if (!wasWaiting) this.times.waitingSinceMs = sentAt.awakeMs;
    this.watcher?.onWritten(sentAt.awakeMs);
    for (const call of batch) {
      if (call.isSettled || call.connection !== this) continue;
      const deadlineMs = clampDeadline(call.remainingMs(sentAt.awakeMs));
      protocol.append(call.correlation, deadlineMs, call.encode(sentAt));
      this.#isAnswerDue = true;
    }
    protocol.flush();
    this.#writtenAt = sentAt;
    if (elapsedMs(this.#context.clock, this.#provenAt, sentAt) >= IDLE_MS) this.#endIdle(batch);
  }

  /** Reports the program's most urgent call after idling. Pings and renewals do not count. */
  #endIdle(batch: readonly Call[]): void {
    let leftMs = Number.POSITIVE_INFINITY;
    for (const call of batch) {
      const isOwn = call.spec.isOwnWork === true || call.spec.isPinned === true;
      if (!isOwn && !call.isSettled) leftMs = Math.min(leftMs, call.remainingMs());
    }
    if (Number.isFinite(leftMs)) this.watcher?.onIdleEnd(leftMs);
  }

  #end(reason: string): void {
    this.endReason = reason;
    this.#batch = [];
    // A connection that never opened has sent nothing, so no outcome is in doubt.
    const error = this.#endError(this.wasOpen ? ErrorCode.UnknownOutcome : ErrorCode.NoQuorum);
    this.greeting.onEnd(error);
    for (const call of this.#own) call.fail(error);
    this.listener.onClosed(this, this.takeUnanswered(), error);
  }

  #endError(number: number): HoldfastError {
    const what = this.wasOpen ? 'ended' : 'was not made';
    const message = `connection to ${this.address} ${what}: ${this.endReason}`;
    return new HoldfastError(number, { message, retryable: true });
  }
}

/** True for the error of a call that nobody answered. */
export function isSilence({ code }: HoldfastError): boolean {
  return code === 'UNKNOWN_OUTCOME' || code === 'DEADLINE_PASSED' || code === 'NO_QUORUM';
}
