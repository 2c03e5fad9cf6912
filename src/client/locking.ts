/** The ways in which a client acquires locks, and the leases and sessions that it has open. */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../limits.js';
import { checkInteger, checkOptions, checkWork, propertyOf, shown } from './arguments.js';
import { CALL_OPTIONS, type CallOptions, checkDeadline, checkMs } from './call-options.js';
import type { ClientDependencies } from './dependencies.js';
import {
  asHoldfastError,
  badRequest,
  clientClosed,
  ErrorCode,
  HoldfastError,
  suppress,
} from './errors.js';
import { acquire, type ClaimedPlan } from './lease/acquire.js';
import { type Asked, Lease, SemaphoreLease } from './lease/lease.js';
import { inByteOrder, LeaseSet } from './lease/lease-set.js';
import { runLocked } from './lease/locked-work.js';
import type { OwnedLease } from './lease/owned-lease.js';
import { type OwnerScope, Owners } from './lease/owners.js';
import { Reentrancy } from './lease/reentrancy.js';
import {
  ACQUIRE_OPTIONS,
  type AcquireOptions,
  type AcquirePlan,
  checkDistinctNames,
  checkOwner,
  checkValue,
  planAcquire,
} from './options.js';
import { bytesOfId } from './reads.js';
import { Deferred, type Resolver } from './results.js';
import { Session, type SessionCredentials, type SessionOptions } from './session/session.js';
import type { SessionCore } from './session/session-core.js';
import { Sessions } from './session/sessions.js';
import { adoptLeases } from './session/take-over.js';
import { Leadership } from './streams/election.js';
import { TimeLeft } from './time/time-left.js';

/** A function that runs under a lock. */
export type Work<Result, Held extends Lease = Lease> = (lease: Held) => Result | Promise<Result>;

/** The session that replaces one that was taken over, and its leases, by token. */
export interface TakenOver {
  readonly session: Session;
  readonly leases: readonly Lease[];
}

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
  readonly #owners = new Owners();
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
    this.#owners.close();
  }

  /** Releases the leases without a session, and closes all sessions. */
  endAll(deadlineMs: number): Promise<unknown>[] {
    const error = clientClosed('applied');
    const releases = [...this.#alone].map((lease) => lease.release(deadlineMs, error).promise);
    return [...releases, ...this.#sessions.closeAll(deadlineMs)];
  }

  /** `target` is an array of names if `isSet`. A rejection counts as handled. */
  acquire(target: Target, given: AcquireOptions, isSet = false): Promise<Lease> {
    const result = new Deferred<Lease>();
    try {
      const call = isSet ? 'acquireAll' : 'acquire';
      const options = this.#checkAcquire(call, given, ACQUIRE_OPTIONS);
      const plan = planOf(call, target, options, isSet);
      const reject = (error: unknown): void => result.reject(error);
      const resolve = (owned: OwnedLease): void => result.resolve(this.#lease(owned, plan));
      const entered = this.#entered(plan);
      if (entered !== undefined) resolve(entered);
      else this.#own(plan, options, undefined, { resolve, reject });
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
    if ((options.mode ?? 'exclusive') !== 'exclusive') {
      throw badRequest('mode', `elect: mode is ${shown(options.mode)}, but a leader is exclusive`);
    }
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
    target: Target,
    given: AcquireOptions | undefined,
    work: Work<Result>,
    isSet = false,
  ): Promise<Result> {
    const result = new Deferred<Result>();
    try {
      const call = isSet ? 'withLocks(names, options, work)' : 'withLock(name, options, work)';
      const options = this.#checkAcquire(call, given, ACQUIRE_OPTIONS);
      checkWork(call, work);
      const plan = planOf(call, target, options, isSet);
      const scope = this.#owners.scopeFor(options.owner);
      const run = (owned: OwnedLease): void => {
        const lease = this.#lease(owned, plan);
        const worked = scope ? () => this.#owners.run(scope, () => work(lease)) : () => work(lease);
        runLocked(owned, lease, () => this.#reentrancy.run(owned, worked), result);
      };
      const entered = this.#entered(plan);
      if (entered !== undefined) run(entered);
      else this.#owned(plan, options, scope).then(run, (error: unknown) => result.reject(error));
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
        owned.push([await this.#owned(plan, options), plan]);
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

  async takeOverSession(credentials: SessionCredentials, given: CallOptions): Promise<TakenOver> {
    const id = bytesOfId('id', propertyOf(credentials, 'id'));
    const secret = bytesOfId('secret', propertyOf(credentials, 'secret'));
    const options = checkOptions('takeOverSession', given, CALL_OPTIONS);
    const { clock, counters } = this.#dependencies.context;
    const timeLeft = new TimeLeft(clock, checkDeadline(options.deadlineMs));
    this.#checkOpen();
    const sessionCore = await this.#sessions.takeOver(id, secret, timeLeft.ms);
    try {
      const owned = await adoptLeases(this.#dependencies, sessionCore, timeLeft);
      const leases = owned.map((ownedLease) => this.#lease(ownedLease, ownedLease));
      return { session: new Session(sessionCore, counters), leases };
    } catch (thrown) {
      const { number, message: why } = asHoldfastError(thrown);
      const message = `the session was taken over, but is given up with its leases: ${why}`;
      const error = new HoldfastError(number, { message, outcome: 'applied', retryable: false });
      sessionCore.hold.lose(error);
      throw error;
    }
  }

  async withOwner<Result>(owner: string, work: () => Result | Promise<Result>): Promise<Result> {
    if (checkOwner(owner) === null) throw badRequest('owner', 'withOwner: owner is missing');
    checkWork('withOwner(owner, work)', work);
    return this.#owners.run(this.#owners.scopeFor(owner), work);
  }

  #checkOpen(): void {
    if (this.#isClosed) throw clientClosed('none');
  }

  #owned(plan: AcquirePlan, options: AcquireOptions, scope?: OwnerScope): Promise<OwnedLease> {
    const result = new Deferred<OwnedLease>();
    this.#own(plan, options, scope, result);
    return result.promise;
  }

  /** `workScope` is that of the work of a withLock. Throws if the client is closed. */
  #own(
    plan: AcquirePlan,
    { owner, session }: AcquireOptions,
    workScope: OwnerScope | undefined,
    result: Resolver<OwnedLease>,
  ): void {
    this.#checkOpen();
    const ownerClaim = this.#owners.claim(plan, owner, workScope);
    if (ownerClaim === undefined) {
      this.#ownThrough(session, plan, result);
      return;
    }
    const claimed = { ...plan, ownerClaim, fields: { ...plan.fields, owner: ownerClaim.owner } };
    this.#ownThrough(session, claimed, {
      resolve: (ownedLease) => {
        ownerClaim.drop();
        result.resolve(ownedLease);
      },
      reject: (error) => {
        ownerClaim.drop();
        result.reject(error);
      },
    });
  }

  /** `session` undefined is the shared session, null is none. */
  #ownThrough(
    session: Session | null | undefined,
    plan: ClaimedPlan,
    result: Resolver<OwnedLease>,
  ): void {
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
    plan: ClaimedPlan,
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

  #lease(ownedLease: OwnedLease, plan: Asked & CallOptions): Lease {
    const { counters } = this.#dependencies.context;
    return ownedLease.mode === 'semaphore'
      ? new SemaphoreLease(ownedLease, counters, plan.deadlineMs, plan)
      : new Lease(ownedLease, counters, plan.deadlineMs, plan);
  }

  #entered(plan: AcquirePlan): OwnedLease | undefined {
    return plan.isReentrant ? this.#reentrancy.entered(plan) : undefined;
  }
}

type Target = string | readonly string[];

function planOf(
  call: string,
  target: Target,
  options: AcquireOptions,
  isSet: boolean,
): AcquirePlan {
  if (!isSet) return planAcquire(target as string, options);
  const names = checkDistinctNames(call, target as readonly string[]);
  return planAcquire(names[0] as string, options, names);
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
