/** The ways in which a client acquires locks, and the leases and sessions that it has open. */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../limits.js';
import { checkInteger, checkOptions, checkWork, shown } from './arguments.js';
import { checkMs } from './call-options.js';
import type { ClientDependencies } from './dependencies.js';
import { badRequest, clientClosed, ErrorCode, HoldfastError, suppress } from './errors.js';
import { acquire } from './lease/acquire.js';
import { Lease } from './lease/lease.js';
import { inByteOrder, LeaseSet } from './lease/lease-set.js';
import { runLocked } from './lease/locked-work.js';
import type { OwnedLease } from './lease/owned-lease.js';
import { Reentrancy } from './lease/reentrancy.js';
import {
  ACQUIRE_OPTIONS,
  type AcquireOptions,
  type AcquirePlan,
  checkValue,
  planAcquire,
} from './options.js';
import { Deferred, type Resolver } from './results.js';
import { Session, type SessionOptions } from './session/session.js';
import type { SessionCore } from './session/session-core.js';
import { Sessions } from './session/sessions.js';
import { Leadership } from './streams/election.js';
import { TimeLeft } from './time/time-left.js';

/** A function that runs under a lock. */
export type Work<Result> = (lease: Lease) => Result | Promise<Result>;

/** How to acquire several locks one after the other. */
export type InOrderOptions = Omit<
  AcquireOptions,
  'waitMs' | 'requestId' | 'expectedRevision' | 'notAfterMs' | 'reentrant'
>;

const NOT_IN_ORDER = ['waitMs', 'requestId', 'expectedRevision', 'notAfterMs', 'reentrant'];
const IN_ORDER_OPTIONS = ACQUIRE_OPTIONS.filter((name) => !NOT_IN_ORDER.includes(name));

export class Locking {
  readonly #dependencies: ClientDependencies;
  readonly #sessions: Sessions;
  readonly #reentrancy = new Reentrancy();
  /** The leases that have no session. */
  readonly #alone = new Set<OwnedLease>();
  #isClosed = false;

  constructor(dependencies: ClientDependencies) {
    this.#dependencies = dependencies;
    this.#sessions = new Sessions(dependencies);
  }

  /** Rejects every call from now on. */
  stop(): void {
    this.#isClosed = true;
    this.#reentrancy.close();
  }

  /** Releases the leases without a session, and closes all sessions. */
  endAll(deadlineMs: number): Promise<unknown>[] {
    const error = clientClosed('applied');
    const releases = [...this.#alone].map((lease) => lease.release(deadlineMs, error).promise);
    return [...releases, ...this.#sessions.closeAll(deadlineMs)];
  }

  /** A rejection counts as handled. */
  acquire(name: string, given: AcquireOptions): Promise<Lease> {
    const result = new Deferred<Lease>();
    try {
      const options = this.#checkAcquire('acquire', given, ACQUIRE_OPTIONS);
      const plan = planAcquire(name, options);
      const resolve = (owned: OwnedLease): void => result.resolve(this.#lease(owned, plan));
      const entered = this.#entered(plan);
      if (entered !== undefined) resolve(entered);
      else this.#own(plan, options.session, { resolve, reject: (error) => result.reject(error) });
    } catch (error) {
      result.reject(error);
    }
    return result.promise;
  }

  /** The options of an acquire, whose session must be one of this client. */
  #checkAcquire(
    call: string,
    given: AcquireOptions | undefined,
    names: readonly string[],
  ): AcquireOptions {
    const options = checkOptions(call, given, names);
    const { session } = options;
    if (session === undefined || session === null) return options;
    if (!Session.isSession(session)) {
      const wanted = 'wanted what openSession() resolved with, or null';
      throw badRequest('session', `session is ${shown(session)}, ${wanted}`);
    }
    if (Session.coreOf(session).belongsTo(this.#dependencies)) return options;
    throw badRequest('session', 'session was opened by another client');
  }

  async elect(name: string, value: string, given: AcquireOptions): Promise<Leadership> {
    const options = this.#checkAcquire('elect', given, ACQUIRE_OPTIONS);
    return new Leadership(await this.acquire(name, { ...options, metadata: checkValue(value) }));
  }

  async tryAcquire(name: string, given: AcquireOptions): Promise<Lease | null> {
    const options = this.#checkAcquire('tryAcquire', given, ACQUIRE_OPTIONS);
    if (options.waitMs !== undefined) checkInteger('wait_ms', options.waitMs, 0);
    try {
      return await this.acquire(name, { ...options, waitMs: 0 });
    } catch (error) {
      if (error instanceof HoldfastError && error.number === ErrorCode.LockBusy) return null;
      throw error;
    }
  }

  /** A rejection with a HoldfastError counts as handled. */
  withLock<Result>(
    name: string,
    given: AcquireOptions | undefined,
    work: Work<Result>,
  ): Promise<Result> {
    const result = new Deferred<Result>();
    try {
      const options = this.#checkAcquire('withLock(name, options, work)', given, ACQUIRE_OPTIONS);
      checkWork('withLock(name, options, work)', work);
      const plan = planAcquire(name, options);
      const run = (owned: OwnedLease): void => {
        const lease = this.#lease(owned, plan);
        runLocked(owned, lease, () => this.#reentrancy.run(owned, () => work(lease)), result);
      };
      const entered = this.#entered(plan);
      if (entered !== undefined) run(entered);
      else this.#owned(plan, options.session).then(run, (error: unknown) => result.reject(error));
    } catch (error) {
      result.reject(error);
    }
    return result.promise;
  }

  async acquireInOrder(names: readonly string[], given: InOrderOptions): Promise<LeaseSet> {
    const options = this.#checkAcquire('acquireInOrder', given, IN_ORDER_OPTIONS);
    const timeLeft = new TimeLeft(this.#dependencies.context.clock, checkTotal(options.deadlineMs));
    const owned: (readonly [OwnedLease, AcquirePlan])[] = [];
    try {
      for (const name of inByteOrder(names)) {
        const plan = planWithin(name, options, timeLeft.ms);
        owned.push([await this.#owned(plan, options.session), plan]);
      }
      return new LeaseSet(owned.map(([ownedLease, plan]) => this.#lease(ownedLease, plan)));
    } catch (error) {
      if (this.#isClosed) throw error; // close() releases them, under its own deadline
      // All at once and in the time that is left; what is not answered goes on in the background.
      const disposals = owned.reverse().map(([ownedLease, plan]) => {
        const deadlineMs = Math.min(plan.deadlineMs, timeLeft.ms);
        return this.#lease(ownedLease, { ...plan, deadlineMs }).dispose();
      });
      for (const failure of await Promise.all(disposals)) {
        if (failure !== undefined) suppress(error, failure);
      }
      throw error;
    }
  }

  async openSession(given: SessionOptions): Promise<Session> {
    const options = checkOptions('openSession', given, ['ttlMs', 'metadata', 'deadlineMs']);
    this.#checkOpen();
    return new Session(await this.#sessions.open(options), this.#dependencies.context.counters);
  }

  #checkOpen(): void {
    if (this.#isClosed) throw clientClosed('none');
  }

  #owned(plan: AcquirePlan, session: Session | null | undefined): Promise<OwnedLease> {
    const result = new Deferred<OwnedLease>();
    this.#own(plan, session, result);
    return result.promise;
  }

  /** `session` undefined is the shared session, null is none. Throws if the client is closed. */
  #own(plan: AcquirePlan, session: Session | null | undefined, result: Resolver<OwnedLease>): void {
    this.#checkOpen();
    const timeLeft = new TimeLeft(this.#dependencies.context.clock, plan.deadlineMs);
    const sessionCore =
      session === undefined
        ? this.#sessions.sharedNow(plan.ttlMs)
        : session && Session.coreOf(session);
    if (sessionCore !== undefined) {
      this.#ownIn(sessionCore, plan, timeLeft, result);
      return;
    }
    this.#sessions.shared(plan.ttlMs, timeLeft, plan.signal).then(
      (shared) => this.#ownIn(shared, plan, timeLeft, result),
      (error: unknown) => result.reject(error),
    );
  }

  #ownIn(
    sessionCore: SessionCore | null,
    plan: AcquirePlan,
    timeLeft: TimeLeft,
    result: Resolver<OwnedLease>,
  ): void {
    if (this.#isClosed) {
      result.reject(clientClosed('none'));
      return;
    }
    const { cleanup, releases } = this.#dependencies;
    const reject = (error: unknown): void => {
      const isSession = error instanceof HoldfastError && error.number === ErrorCode.SessionExpired;
      result.reject(isSession && this.#isClosed ? clientClosed(error.outcome) : error);
      cleanup.endCall();
    };
    const resolve = (ownedLease: OwnedLease): void => {
      if (this.#isClosed) {
        ownedLease.abandon(clientClosed('unknown'));
        releases.enqueue(ownedLease);
        reject(clientClosed('unknown'));
        return;
      }
      if (sessionCore === null) this.#keepAlone(ownedLease);
      result.resolve(ownedLease);
      cleanup.endCall();
    };
    cleanup.beginCall();
    acquire(this.#dependencies, plan, sessionCore, timeLeft, { resolve, reject });
  }

  #keepAlone(ownedLease: OwnedLease): void {
    this.#alone.add(ownedLease);
    ownedLease.onEnd(() => this.#alone.delete(ownedLease));
  }

  #lease(ownedLease: OwnedLease, plan: AcquirePlan): Lease {
    return new Lease(ownedLease, this.#dependencies.context.counters, plan.deadlineMs);
  }

  /** The lease that a reentrant acquire enters again, if any. Throws if that lease was lost. */
  #entered(plan: AcquirePlan): OwnedLease | undefined {
    const ownedLease = plan.isReentrant ? this.#reentrancy.held(plan.name) : undefined;
    if (ownedLease === undefined || ownedLease.hold.isLive) return ownedLease;
    throw ownedLease.hold.error ?? new HoldfastError(ErrorCode.LeaseExpired, { outcome: 'none' });
  }
}

/** The most that acquireInOrder may take altogether: the longest wait that a lock allows. */
const TOTAL_MS_MAX = 3_600_000;

function checkTotal(value: number | undefined): number {
  if (value === undefined) return REQUEST_DEADLINE_DEFAULT_MS;
  return checkMs('deadline_ms', value, TOTAL_MS_MAX);
}

/** The cluster ends a wait this share of the time earlier than the client would. */
const WAIT_SHARE = 0.9;

/** An acquire that waits, and settles, within `ms`. */
function planWithin(name: string, options: InOrderOptions, ms: number): AcquirePlan {
  const deadlineMs = Math.min(ms, REQUEST_DEADLINE_DEFAULT_MS);
  const plan = planAcquire(name, { ...options, deadlineMs, waitMs: Math.floor(ms * WAIT_SHARE) });
  return { ...plan, extensionMs: ms - deadlineMs };
}
