/** The ways in which a client acquires locks, and the leases and sessions that it has open. */
import { checkInteger, checkOptions, checkWork, propertyOf, shown } from './arguments.js';
import { CALL_OPTIONS, type CallOptions, checkDeadline } from './call-options.js';
import type { ClientDependencies } from './dependencies.js';
import { asHoldfastError, badRequest, clientClosed, ErrorCode, HoldfastError } from './errors.js';
import { acquire, type OwnedPlan } from './lease/acquire.js';
import { Handle } from './lease/handle.js';
import {
  type Acquirer,
  acquireInOrder,
  IN_ORDER_OPTIONS,
  type InOrderOptions,
} from './lease/in-order.js';
import { type Asked, Lease, SemaphoreLease } from './lease/lease.js';
import type { LeaseSet } from './lease/lease-set.js';
import { runLocked } from './lease/locked-work.js';
import type { OwnedLease } from './lease/owned-lease.js';
import { type OwnerScope, Owners } from './lease/owners.js';
import { Reentrancy } from './lease/reentrancy.js';
import { checkReentry } from './lease/reentry-checks.js';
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
      const resolve = (owned: OwnedLease): void =>
        result.resolve(this.#lease(firstHandle(owned), plan));
      const entered = this.#entered(plan);
      if (entered !== undefined) result.resolve(this.#lease(entered, plan));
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
      const run = (handle: Handle): void => {
        const lease = this.#lease(handle, plan);
        const worked = scope ? () => this.#owners.run(scope, () => work(lease)) : () => work(lease);
        runLocked(handle.ownedLease, lease, () => this.#reentrancy.run(handle, worked), result);
      };
      const entered = this.#entered(plan);
      if (entered !== undefined) run(entered);
      else {
        this.#owned(plan, options, scope).then(
          (owned) => run(firstHandle(owned)),
          (error: unknown) => result.reject(error),
        );
      }
    } catch (error) {
      result.reject(error);
    }
    return result.promise;
  }

  async acquireInOrder(names: readonly string[], given: InOrderOptions): Promise<LeaseSet> {
    const options = this.#checkAcquire('acquireInOrder', given, IN_ORDER_OPTIONS);
    const acquirer: Acquirer = {
      context: this.#dependencies.context,
      acquire: async (plan, each) => {
        const ownedLease = await this.#owned(plan, each);
        return [this.#lease(firstHandle(ownedLease), plan), ownedLease];
      },
      ownerFor: (all, owner) => this.#owners.ownerFor({ name: '', names: all }, owner),
      isClosed: () => this.#isClosed,
    };
    return acquireInOrder(acquirer, names, options);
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
      const leases = owned.map((ownedLease) => this.#lease(firstHandle(ownedLease), ownedLease));
      return { session: new Session(sessionCore, counters), leases };
    } catch (thrown) {
      const { number, message: why } = asHoldfastError(thrown);
      const message = `the session was taken over, but is given up with its leases: ${why}`;
      const error = new HoldfastError(number, { message, outcome: 'applied', retryable: false });
      // The former process may still work under leases that this one has not read yet.
      sessionCore.markUnfinished();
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
    const ownerEntry = this.#owners.enter(plan, owner, workScope);
    if (ownerEntry === undefined) {
      this.#ownThrough(session, plan, result);
      return;
    }
    const ownedPlan = { ...plan, ownerEntry, fields: { ...plan.fields, owner: ownerEntry.owner } };
    this.#ownThrough(session, ownedPlan, {
      resolve: (ownedLease) => {
        ownerEntry.drop();
        result.resolve(ownedLease);
      },
      reject: (error) => {
        ownerEntry.drop();
        result.reject(error);
      },
    });
  }

  /** `session` undefined is the shared session, null is none. */
  #ownThrough(
    session: Session | null | undefined,
    plan: OwnedPlan,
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
    plan: OwnedPlan,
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

  #lease(handle: Handle, plan: Asked & CallOptions): Lease {
    const { counters } = this.#dependencies.context;
    return handle.ownedLease.mode === 'semaphore'
      ? new SemaphoreLease(handle, counters, plan.deadlineMs, plan)
      : new Lease(handle, counters, plan.deadlineMs, plan);
  }

  /** A further handle to the lease that a reentrant acquire enters, if its context has one. */
  #entered(plan: AcquirePlan): Handle | undefined {
    const enclosing = plan.isReentrant ? this.#reentrancy.enclosing(plan) : undefined;
    if (enclosing === undefined) return undefined;
    checkReentry(this.#dependencies.context, enclosing.ownedLease, plan);
    return new Handle(enclosing.ownedLease, plan.keptOptions.mode === 'exclusive', enclosing);
  }
}

function firstHandle(ownedLease: OwnedLease): Handle {
  return new Handle(ownedLease, ownedLease.mode === 'exclusive');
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
