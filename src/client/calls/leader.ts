/**
 * Routes the client's calls to the leader, and decides which failed calls are sent again.
 *
 * A retry keeps its request id, backs off, draws on the retry budget and never passes the call's
 * deadline. A call whose connection was lost is resent once to each new leader without using the
 * budget, because the back-off of the leader search already paces it.
 */
import { LinkedList } from '../../collections/linked-list.js';
import { CommandKind } from '../../schema/commands.js';
import { ERROR_CODE_MIN } from '../../schema/errors.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import {
  type Dial,
  type Endpoint,
  parseEndpoint,
  splitAddress,
} from '../../wire/client/transport.js';

import {
  IN_FLIGHT_MAX,
  RETRY_BACKOFF_MS,
  RETRY_BACKOFF_MS_MAX,
  WAITING_REQUESTS_MAX,
} from '../bounds.js';
import { type Binding, Call, type CallSpec, type Carrier } from '../connection/call.js';
import type { Connection, ConnectionListener } from '../connection/connection.js';
import { errorOf } from '../connection/reply.js';
import { fullJitterMs, RetryBudget } from '../connection/retry-budget.js';
import type { ClientContext } from '../context.js';
import { clientClosed, ErrorCode, HoldfastError, withOutcome } from '../errors.js';
import type { ClusterAddresses } from '../failover/cluster-addresses.js';
import { LeaderTracker, NOT_NEEDED } from '../failover/leader-tracker.js';
import type { SearchTarget } from '../failover/node-search.js';
import type { Tracing } from '../tracing.js';
import { ChangeOrder } from './change-order.js';
import { SessionAttacher } from './session-attacher.js';
import { WaitingCalls } from './waiting-calls.js';

/** How often a call may find its session detached before it fails. */
const ATTACHES_MAX = 3;

export interface LeaderWatcher {
  onLeaderLost(): void;
  onLeaderFound(): void;
}

export interface LeaderPlan extends SearchTarget {
  /** Undefined when tracing is off. */
  readonly tracing: Tracing | undefined;
}

export class Leader implements ConnectionListener {
  readonly changeOrder: ChangeOrder;
  readonly #context: ClientContext;
  readonly #plan: LeaderPlan;
  readonly #budget: RetryBudget;
  readonly #tracker: LeaderTracker;
  readonly #sessions: SessionAttacher;
  readonly #watchers = new Set<LeaderWatcher>();
  /** Every unsettled call, so that close() can fail it. */
  readonly #calls = new LinkedList<Call>();
  readonly #waiting = new WaitingCalls();
  /** Since when searches have been failing while an acquire waits. */
  #outageSinceMs: number | undefined;
  #isClosed = false;
  #closedError = clientClosed;
  /** The default reason why calls wait. They share one error, because there may be many. */
  #leaderless = new HoldfastError(ErrorCode.NoQuorum, { message: 'no leader was found' });

  constructor(context: ClientContext, plan: LeaderPlan) {
    this.#context = context;
    this.changeOrder = new ChangeOrder(context);
    this.#plan = plan;
    this.#budget = new RetryBudget(context.clock);
    this.#sessions = new SessionAttacher(context, (call) => this.#dispatch(call));
    this.#tracker = new LeaderTracker(context, plan, {
      listener: this,
      onFound: (connection, unanswered) => this.#onLeaderFound(connection, unanswered),
      onLost: () => this.#onLeaderLost(),
      onSearchFailed: (error, follower) => this.#onSearchFailed(error, follower),
    });
  }

  get addresses(): ClusterAddresses {
    return this.#plan.addresses;
  }

  get dial(): Dial {
    return this.#plan.dial;
  }

  /** All known addresses, that of the leader first. */
  get candidates(): Endpoint[] {
    const { leader } = this.#tracker;
    return [...(leader ? [splitAddress(leader.address)] : []), ...this.addresses.all];
  }

  get hasLeader(): boolean {
    return this.#tracker.leader !== undefined;
  }

  watch(watcher: LeaderWatcher): void {
    this.#watchers.add(watcher);
  }

  unwatch(watcher: LeaderWatcher): void {
    this.#watchers.delete(watcher);
  }

  /** Attaches the session to every new leader from now on. It is already attached on `openedOn`. */
  bind(binding: Binding, openedOn: Carrier | undefined): void {
    this.#sessions.bind(binding, openedOn);
  }

  unbind(binding: Binding): void {
    this.#sessions.unbind(binding);
  }

  /** Sends a call to the leader. Its result always settles by its deadline. */
  call(spec: CallSpec): Call {
    const span = this.#plan.tracing?.begin(spec);
    const call = new Call(this.#context, span?.spec ?? spec);
    span?.follow(call);
    if (this.#isClosed) {
      call.fail(this.#closedError('none'));
      return call;
    }
    call.join(this.#calls);
    this.#context.counters.requests += 1;
    this.#budget.deposit();
    this.#dispatch(call);
    return call;
  }

  /** Pings the leader, or any node if `isAnyNode`. Rejects like a call. */
  async reach(deadlineMs: number, isAnyNode: boolean): Promise<void> {
    const operation = [CommandKind.Ping];
    await this.call({ operation, deadlineMs, isLogged: false, isRead: isAnyNode }).result;
  }

  /** Starts a leader search, unless there is a leader or a search is running or scheduled. */
  seek(): void {
    this.#tracker.seek();
  }

  /**
   * Reports an unanswered renewal. A node that is only slow to commit still answers a ping, so the
   * connection is given up if it stays silent for `silentMs`.
   */
  suspect(silentMs: number): void {
    this.#tracker.silence?.suspect(silentMs);
  }

  /** Fails every call and closes every connection. */
  close(errorOfCall = clientClosed): void {
    this.#closedError = errorOfCall;
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.failAll();
    this.#tracker.close();
  }

  /** Fails every unsettled call. */
  failAll(): void {
    for (const call of this.#calls.toArray()) {
      call.fail(this.#closedError(call.mayHaveEffect ? 'unknown' : 'none'));
    }
    this.#waiting.takeAll();
    this.#sessions.takeParked();
  }

  /** Fails the unsettled calls of one command, as a close does. */
  failEach(command: number): void {
    for (const call of this.#calls.toArray()) {
      if (call.spec.operation[0] !== command) continue;
      call.fail(clientClosed(call.mayHaveEffect ? 'unknown' : 'none'));
    }
  }

  onReply(connection: Connection, call: Call, reply: Reply): void {
    const isSuccess = reply.code < ERROR_CODE_MIN;
    if (isSuccess) this.#onSuccess(connection, call, reply);
    if (reply.code === ErrorCode.Queued) {
      call.queued();
      this.#dispatchWaiting();
      return;
    }
    call.attemptAnswered(isSuccess || hasAcknowledged(call, reply));
    call.answeredBy = connection;
    if (isSuccess || answersProbe(call, reply)) call.settle(reply);
    else this.#onRefusal(connection, call, reply);
    this.#dispatchWaiting();
  }

  onNotice(connection: Connection, reply: Reply): void {
    if (reply.code === ErrorCode.ShuttingDown || reply.code === ErrorCode.NotLeader) {
      this.#tracker.demote(connection);
    }
  }

  onClosed(connection: Connection, calls: Call[], error: HoldfastError): void {
    if (connection === this.#tracker.follower) this.#tracker.follower = undefined;
    if (!this.#isClosed && connection.endReason !== NOT_NEEDED)
      this.#context.counters.connectionsLost += 1;
    this.#tracker.demote(connection);
    for (const call of calls) {
      call.lastError = error;
      this.#redirect(call);
    }
  }

  #onSuccess(connection: Connection, call: Call, reply: Reply): void {
    const isLeader = connection === this.#tracker.leader;
    if (isLeader && call.spec.isPinned !== true) this.#tracker.attempts = 0;
    call.takeSample(reply);
  }

  #onRefusal(connection: Connection, call: Call, reply: Reply): void {
    const error = refusalOf(call, reply);
    call.lastError = error;
    switch (reply.code) {
      case ErrorCode.NotLeader:
      case ErrorCode.ShuttingDown:
        this.#tracker.demote(connection, parseEndpoint(error.details.leader ?? '') ?? undefined);
        this.#redirect(call);
        return;
      case ErrorCode.NoQuorum:
        // The node has no majority yet, or has lost it. Search for a leader that is serving.
        this.#tracker.mustServe = true;
        this.#tracker.demote(connection);
        // A read would go straight back to the follower, so pause to avoid a tight loop.
        if (call.spec.isRead !== true || connection !== this.#tracker.follower)
          this.#redirect(call);
        else this.#context.after(RETRY_BACKOFF_MS, () => this.#redirect(call));
        return;
      case ErrorCode.UnknownOutcome:
        call.attemptUnknown();
        this.#retry(call, error);
        return;
      case ErrorCode.ShardMoving:
        if (call.spec.listener?.onMoving?.() === false) call.fail(error);
        else this.#retry(call, error);
        return;
      case ErrorCode.Overloaded:
      case ErrorCode.NoSpace:
        this.#retry(call, error);
        return;
      default:
        this.#onFinalRefusal(connection, call, error);
    }
  }

  #onFinalRefusal(connection: Connection, call: Call, error: HoldfastError): void {
    const { binding } = call.spec;
    const isDetached = error.number === ErrorCode.Forbidden && call.refusals < ATTACHES_MAX;
    if (isWindowFull(error)) {
      call.hasRefusedSingles ||= error.number === ErrorCode.BadRequest;
      call.spec.listener?.onWindowFull?.();
      this.#retry(call, error);
    } else if (isOverRate(error) || isOverShare(error)) {
      this.#retry(call, error);
    } else if (error.number === ErrorCode.DeadlinePassed && this.#waitedForLeader(call)) {
      call.fail(this.#leaderless);
    } else if (
      isDetached &&
      binding !== undefined &&
      this.#sessions.reattach(binding, connection)
    ) {
      call.refusals += 1;
      this.#dispatch(call);
    } else {
      call.fail(error);
    }
  }

  /** A follower holds a linearizable read until a leader confirms it. */
  #waitedForLeader(call: Call): boolean {
    return this.#tracker.leader === undefined && call.spec.isRead === true;
  }

  /** Resends the call to the next leader. A pinned call fails instead. */
  #redirect(call: Call): void {
    if (call.isSettled) return;
    if (call.spec.isPinned === true) {
      call.fail(call.lastError ?? new HoldfastError(ErrorCode.NotLeader));
      return;
    }
    this.#context.counters.resends += 1;
    this.#dispatch(call);
  }

  /** Resends the call after a back-off, if the retry budget and its deadline allow. */
  #retry(call: Call, error: HoldfastError): void {
    const { clock, counters } = this.#context;
    // The session window already bounds its retries, and essential calls must not be throttled.
    // Neither a rate limit nor a move is a sign of overload.
    const isExempt =
      call.spec.isEssential === true ||
      isWindowFull(error) ||
      isOverRate(error) ||
      error.number === ErrorCode.ShardMoving;
    const jitter = fullJitterMs(clock, call.refusals, RETRY_BACKOFF_MS, RETRY_BACKOFF_MS_MAX);
    const delayMs = Math.max(0, error.retryAfterMs) + jitter;
    call.refusals += 1;
    if (delayMs >= call.remainingMs()) {
      call.fail(error);
      return;
    }
    if (!isExempt && !this.#budget.tryWithdraw()) {
      counters.retriesRefused += 1;
      call.fail(error);
      return;
    }
    counters.retries += 1;
    this.#context.after(delayMs, () => this.#dispatch(call));
  }

  #dispatch(call: Call): void {
    if (call.isSettled) return;
    const { binding, isEssential, isRead } = call.spec;
    const current = this.#tracker.leader;
    if (current === undefined) {
      if (isRead === true && this.#tracker.follower !== undefined) {
        call.lastError = this.#leaderless;
        this.#tracker.follower.send(call);
        // The follower may be dead or cut off, and a client that only reads would never leave it.
        this.#tracker.seekLater();
        return;
      }
      call.lastError ??= this.#leaderless;
      this.#hold(call);
      this.seek();
      return;
    }
    if (binding !== undefined && !current.attached.has(binding.key)) {
      this.#sessions.park(call, binding);
      return;
    }
    if (isEssential === true || current.inFlight < IN_FLIGHT_MAX) {
      current.send(call);
      return;
    }
    this.#hold(call);
  }

  #hold(call: Call): void {
    if (this.#waiting.tryAdd(call)) return;
    const message = `${WAITING_REQUESTS_MAX} requests wait in this client already`;
    call.fail(new HoldfastError(ErrorCode.Overloaded, { message }));
  }

  /** Sends the waiting reads to the follower. Other calls keep waiting. */
  #dispatchReads(): void {
    for (const call of this.#waiting.takeAll()) {
      if (call.spec.isRead === true) this.#dispatch(call);
      else this.#hold(call);
    }
  }

  #dispatchWaiting(): void {
    for (;;) {
      const current = this.#tracker.leader;
      if (current === undefined) return;
      const call = this.#waiting.take(current.inFlight < IN_FLIGHT_MAX);
      if (call === undefined) return;
      this.#dispatch(call);
    }
  }

  #onLeaderFound(connection: Connection, unanswered: readonly Call[]): void {
    this.#outageSinceMs = undefined;
    // Calls that the former leader has not answered are resent under the same request ids.
    const parked = this.#sessions.moveTo(connection);
    for (const call of unanswered) this.#redirect(call);
    for (const call of parked) this.#dispatch(call);
    for (const watcher of [...this.#watchers]) watcher.onLeaderFound();
    this.#dispatchWaiting();
  }

  #onLeaderLost(): void {
    for (const call of this.#sessions.moveTo(undefined)) this.#hold(call);
    for (const watcher of [...this.#watchers]) watcher.onLeaderLost();
  }

  #onSearchFailed(error: HoldfastError, follower: Connection | undefined): void {
    if (follower !== undefined && error.number === ErrorCode.NoQuorum) this.#leaderless = error;
    if (follower !== undefined) this.#tracker.keepFollower(follower);
    this.#waiting.explain(error);
    if (follower !== undefined) this.#dispatchReads();
    else if (!error.retryable) for (const call of this.#waiting.takeAll()) failWith(call, error);
    this.#reportOutage();
    // An idle client searches again at its next call.
    if (!this.#calls.isEmpty || this.#sessions.hasSessions) this.#tracker.seekLater();
  }

  /** Warns of an outage while an acquire waits, because its caller may get no error for long. */
  #reportOutage(): void {
    const { clock, outages } = this.#context;
    const calls = this.#calls.toArray();
    if (calls.some(({ spec }) => spec.isOwnWork !== true)) this.addresses.deployment?.survey();
    if (outages.leaderless !== undefined && calls.some(({ hasWaited }) => hasWaited)) {
      this.#outageSinceMs ??= clock.nowMs();
      outages.report(outages.leaderless, this.#outageSinceMs);
    } else {
      this.#outageSinceMs = undefined;
    }
  }
}

/** A refusal has a cluster time only if it went through the log. */
function answersProbe({ spec }: Call, { code, clusterTimeMs }: Reply): boolean {
  return spec.isTimeProbe === true && code === ErrorCode.DeadlinePassed && clusterTimeMs >= 0;
}

/** True if the cluster has applied all the acknowledgements of a request that it has refused. */
function hasAcknowledged({ spec }: Call, { clusterTimeMs, fields }: Reply): boolean {
  const isOnlyThat = spec.operation[0] === CommandKind.Acknowledge;
  return clusterTimeMs >= 0 && fields[0] !== 'acknowledged' && !isOnlyThat;
}

/** An earlier attempt of the call may have had an effect, whatever `error` says of itself. */
function failWith(call: Call, error: HoldfastError): void {
  call.fail(call.mayHaveEffect ? withOutcome(error, 'unknown') : error);
}

/** Converts an error reply. A malformed one becomes BAD_REQUEST `reply`. */
function refusalOf(call: Call, reply: Reply): HoldfastError {
  try {
    return errorOf(reply, call.mayHaveEffect);
  } catch (error) {
    if (error instanceof HoldfastError) return error;
    throw error;
  }
}

/** True for a rate limit. A full table of stored results (`request`) acts as one too. */
function isOverRate({ number, details: { field } }: HoldfastError): boolean {
  return number === ErrorCode.Limit && (field === 'rate' || field === 'request');
}

/** True if the tenant already fills its share of the leader's queue. */
function isOverShare(error: HoldfastError): boolean {
  return error.number === ErrorCode.Limit && error.details.field === 'operations';
}

/** The sequence or a single ack is beyond the window. Nothing was stored, so it may be resent. */
function isWindowFull({ number, details: { field } }: HoldfastError): boolean {
  if (number === ErrorCode.BadRequest) return field === 'acknowledged';
  return number === ErrorCode.Limit && field === 'sequence';
}
