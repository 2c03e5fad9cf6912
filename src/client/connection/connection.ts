/**
 * Sends calls to one node, batching those of one event loop turn into few writes.
 *
 * A call is encoded only when it is written, so that its deadline and acknowledgements are current.
 * Retries are up to the listener, which receives the unanswered calls when the connection ends.
 */

import type { Handshake } from '../../wire/client/handshake.js';
import {
  BadFrame,
  type ConnectionOptions,
  clampDeadline,
  ProtocolConnection,
} from '../../wire/client/protocol-connection.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { HELLO_TIMEOUT_MS_MAX, IDLE_MS, WRITE_REQUESTS_MAX } from '../bounds.js';
import type { ClientContext } from '../context.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { atEndOfTurn, elapsedMs, type Instant } from '../time/clock.js';
import { Call } from './call.js';
import { errorOf } from './reply.js';
import { TokenRenewal } from './token-renewal.js';
import { reasonOf } from './unreachable.js';

export interface ConnectionListener {
  onReply(connection: Connection, call: Call, reply: Reply): void;
  /** A message to the whole connection (correlation id 0). */
  onNotice(connection: Connection, reply: Reply): void;
  /** `calls` are the unanswered ones, sent or not, in order. The listener takes them over. */
  onClosed(connection: Connection, calls: Call[], error: HoldfastError): void;
}

export class Connection {
  /** Keys of the sessions that are attached to this connection. */
  readonly attached = new Set<string>();
  /**
   * Resolves with null when the node's reply is malformed. Rejects like a call when Hello is
   * rejected, times out or is lost.
   */
  readonly handshake: Promise<Handshake | null>;
  /** True once the node has accepted or rejected Hello. */
  hasReplied = false;
  /** Empty until the connection has ended. */
  endReason = '';
  /** How long recent requests took to be answered, in ms. It rises at once and falls slowly. */
  roundTripMs = 0;
  /** Called with the time left to the program's most urgent call that ends an idle period. */
  onIdleEnd: ((leftMs: number) => void) | undefined;

  readonly #context: ClientContext;
  readonly #protocol: ProtocolConnection<Call>;
  /** Supplies the deadline and the errors of the handshake. It is never sent. */
  readonly #hello: Call;
  #renewal: TokenRenewal | undefined;
  /** The hello that presents a new token. The listener never sees it. */
  #renewing: Call | undefined;
  readonly #sources: { isRefused: boolean }[] = [];
  #hasStandIn = false;
  #batch: Call[] = [];
  #heardAtMs: number;
  /** When the first call was sent that the bytes being read have answered. */
  #answeredSentAt: Instant | undefined;
  /** The latest write, and the latest one after which bytes have arrived. */
  #writtenAt: Instant;
  #provenAt: Instant;
  #isFlushScheduled = false;
  #isAnswerDue = false;

  constructor(
    context: ClientContext,
    options: ConnectionOptions,
    public listener: ConnectionListener,
  ) {
    const { clock, counters } = context;
    let handshake: Handshake | null = null;
    this.#context = context;
    this.#writtenAt = clock.read();
    this.#provenAt = this.#writtenAt;
    const dialledAtMs = this.#writtenAt.awakeMs;
    this.#heardAtMs = dialledAtMs;
    const onCredential = (source: { isRefused: boolean }, isStandIn: boolean): void => {
      this.#sources.push(source);
      this.#hasStandIn ||= isStandIn;
    };
    const reporting: ConnectionOptions = {
      ...options,
      dial: (to, events) => options.dial(to, { ...events, onCredential }),
    };
    this.#protocol = new ProtocolConnection<Call>(reporting, {
      onHandshake: (reply, decoded) => {
        this.hasReplied = true;
        this.roundTripMs = clock.nowMs() - dialledAtMs;
        handshake = decoded;
        this.#startRenewal(decoded?.expiresInMs);
        this.#settleHello(reply);
      },
      onReply: (call, reply) => {
        // The time that an acquire has spent in a lock's queue says nothing about the connection.
        if (!call.isQueued) this.#answeredSentAt ??= call.lastSentAt;
        if (reply.code !== ErrorCode.Queued && reply.code !== ErrorCode.Watching) this.forget(call);
        if (call === this.#renewing) settleWith(call, reply);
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
        this.#heardAtMs = clock.nowMs();
        this.#isAnswerDue = false;
        this.#provenAt = this.#writtenAt;
        this.#measure();
      },
      onWritable: () => this.#flush(),
      onClose: (error) => {
        if (error instanceof BadFrame) counters.badFrames += 1;
        this.#end(reasonOf(error));
      },
    });
    const deadlineMs = options.handshakeMs;
    this.#hello = new Call(context, { operation: [], deadlineMs, isLogged: false });
    this.handshake = this.#hello.result.then(() => handshake);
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

  /** True when requests were written and no byte has arrived since, even if all have timed out. */
  get isAnswerDue(): boolean {
    return this.#isAnswerDue;
  }

  /** Time since the last byte arrived, not counting time when the connection was idle. */
  silentMs(): number {
    return this.#context.clock.nowMs() - this.#heardAtMs;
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

  /** Stops waiting for the reply to `call`. */
  forget(call: Call): void {
    if (call.connection !== this) return;
    call.connection = undefined;
    this.#protocol.pending.delete(call.correlation);
  }

  /** Removes the unanswered calls and returns them in the order they were sent. */
  takeUnanswered(): Call[] {
    const calls = this.#protocol.pending.values().filter((call) => call !== this.#renewing);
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

  /** The refusal of an earlier credential is not final, because the present one may be valid. */
  #settleHello(reply: Reply): void {
    const isRefused = reply.code === ErrorCode.Unauthenticated;
    for (const source of this.#sources) source.isRefused = isRefused;
    if (!isRefused || !this.#hasStandIn) {
      settleWith(this.#hello, reply);
      return;
    }
    const message = `${this.address} refused the last credentials, and no new ones have come`;
    this.#hello.fail(new HoldfastError(ErrorCode.NoQuorum, { message }));
  }

  #startRenewal(expiresInMs: number | undefined): void {
    const source = this.#protocol.tokenSource;
    if (source === undefined || expiresInMs === undefined) return;
    this.#renewal = new TokenRenewal(this.#context, source, (operation) => {
      if (this.#renewing?.isSettled === false) return this.#renewing.result;
      const spec = { operation, deadlineMs: HELLO_TIMEOUT_MS_MAX, isLogged: false };
      this.#renewing = new Call(this.#context, spec);
      this.send(this.#renewing);
      return this.#renewing.result;
    });
    this.#renewal.start(expiresInMs);
  }

  #measure(): void {
    if (this.#answeredSentAt === undefined) return;
    const tookMs = this.#heardAtMs - this.#answeredSentAt.awakeMs;
    this.#answeredSentAt = undefined;
    this.roundTripMs = Math.max(tookMs, (tookMs + this.roundTripMs) / 2);
  }

  #flush(): void {
    const protocol = this.#protocol;
    const batch = this.#batch;
    if (!protocol.isWritable || batch.length === 0) return;
    this.#batch = [];
    const sentAt = this.#context.clock.read();
    const wasIdle = protocol.pending.size === batch.length && !this.#isAnswerDue;
    if (wasIdle) this.#heardAtMs = sentAt.awakeMs;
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

  /** Pings and renewals have their own rules for silence. */
  #endIdle(batch: readonly Call[]): void {
    let leftMs = Number.POSITIVE_INFINITY;
    for (const call of batch) {
      const isOwn = call.spec.isOwnWork === true || call.spec.isPinned === true;
      if (!isOwn && !call.isSettled) leftMs = Math.min(leftMs, call.remainingMs());
    }
    if (Number.isFinite(leftMs)) this.onIdleEnd?.(leftMs);
  }

  #end(reason: string): void {
    this.endReason = reason;
    this.#batch = [];
    // A connection that never opened has sent nothing, so no outcome is in doubt.
    const error = this.#endError(this.wasOpen ? ErrorCode.UnknownOutcome : ErrorCode.NoQuorum);
    this.#hello.fail(error);
    this.#renewal?.stop();
    this.#renewing?.fail(error);
    this.listener.onClosed(this, this.takeUnanswered(), error);
  }

  #endError(number: number): HoldfastError {
    const what = this.wasOpen ? 'ended' : 'was not made';
    const message = `connection to ${this.address} ${what}: ${this.endReason}`;
    return new HoldfastError(number, { message, retryable: true });
  }
}

/** Settles a call that is not logged and is not retried. */
export function settleWith(call: Call, reply: Reply): void {
  call.attemptAnswered(false);
  if (reply.code === ErrorCode.Ok) call.settle(reply);
  else call.fail(errorOf(reply, false));
}

/** True for the error of a call that nobody answered. */
export function isSilence({ code }: HoldfastError): boolean {
  return code === 'UNKNOWN_OUTCOME' || code === 'DEADLINE_PASSED' || code === 'NO_QUORUM';
}
