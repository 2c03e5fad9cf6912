/**
 * The calls that acquire locks or open sessions. They check their arguments and handle reentrancy.
 * An acquire then passes through three nested loops, each of which handles one kind of failure:
 *
 *   loop            repeats after                       request id
 *   Standby         a request that ends before its      a new one, once the old one is cancelled;
 *                   wait: a lost session, an outage,    it never repeats the caller's own id
 *                   the cluster's limit on waits
 *   RoutedAcquire   WRONG_SHARD or SHARD_MOVING         a sequence is new on each hop, and a
 *                                                       free-form id stays the same
 *   Call            a lost connection or leader, or     the same, so that the cluster replays
 *                   OVERLOADED                          its result
 *
 * Between the first two, Attempts chooses the session and the shard. It leaves RoutedAcquire out
 * if both are at hand. Acquisition owns one Call, and turns its grant into a lease.
 */
import { checkInteger, checkOptions, checkWork, shown } from '../arguments.js';
import { CALL_OPTIONS, type CallOptions, checkDeadline } from '../call-options.js';
import type { ClientContext } from '../context.js';
import { badRequest, clientClosed, ErrorCode, HoldfastError } from '../errors.js';
import { HandedOut } from '../lease/dropped-leases.js';
import { Handle } from '../lease/handle.js';
import {
  type Acquirer,
  acquireInOrder,
  IN_ORDER_OPTIONS,
  type InOrderOptions,
} from '../lease/in-order.js';
import { type Asked, Lease, SemaphoreLease } from '../lease/lease.js';
import type { LeaseSet } from '../lease/lease-set.js';
import { runLocked } from '../lease/locked-work.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import { type OwnerScope, Owners } from '../lease/owners.js';
import { Reentrancy } from '../lease/reentrancy.js';
import {
  ACQUIRE_OPTIONS,
  type AcquireOptions,
  type AcquirePlan,
  checkDistinctNames,
  checkMetadata,
  checkOwner,
  checkTtl,
  checkValue,
  planAcquire,
} from '../options.js';
import { fullName, fullNames } from '../relative-names.js';
import { Callbacks, Deferred, type Resolver } from '../results.js';
import { OwnSessions } from '../session/own-session.js';
import { Session, type SessionCredentials, type SessionOptions } from '../session/session.js';
import { checkCredentials, TakeOvers } from '../session/take-over.js';
import { resumeLease } from '../session/tickets.js';
import type { ShardMapCache } from '../shards/map-cache.js';
import type { Router } from '../shards/router.js';
import { SessionParts } from '../shards/session-parts.js';
import { Leadership } from '../streams/election.js';
import type { AskedSession } from './acquire-plan.js';
import { Attempts } from './attempts.js';
import { type Entry, enter, inTurn } from './reentry.js';
import { checkNotAfter } from './routed-acquire.js';
import { Standby } from './standby.js';

/** A function that runs under a lock. */
export type Work<Result, Held extends Lease = Lease> = (lease: Held) => Result | Promise<Result>;

/** The session that replaces one that was taken over, and its leases, by token. */
export interface TakenOver {
  readonly session: Session;
  readonly leases: readonly Lease[];
}

export class Locking {
  readonly #router: Router;
  readonly #mapCache: ShardMapCache;
  readonly #reentrancy: Reentrancy;
  readonly #owners: Owners;
  readonly #attempts: Attempts;
  readonly #takeOvers: TakeOvers;
  readonly #prefix: string;

  /** A namespace, or a client of one shard, has the leases and owners of the `whole` client. */
  constructor(router: Router, whole?: Locking, prefix = '') {
    this.#prefix = prefix;
    this.#router = router;
    this.#mapCache = router.mapCache;
    this.#reentrancy = whole ? whole.#reentrancy : new Reentrancy();
    this.#owners = whole ? whole.#owners : new Owners();
    this.#attempts = new Attempts(router, whole ? whole.#attempts : undefined);
    this.#takeOvers = whole ? whole.#takeOvers : new TakeOvers();
  }

  /** Stops tracking async contexts. */
  stop(): void {
    this.#reentrancy.close();
    this.#owners.close();
  }

  /** The leases without a session. */
  get leasesAlone(): ReadonlySet<OwnedLease> {
    return this.#attempts.withoutSession;
  }

  /** `target` is an array of names if `isSet`. A rejection counts as handled. */
  acquire(target: Target, given: AcquireOptions, isSet = false): Promise<Lease> {
    const result = new Deferred<Lease>();
    try {
      const call = isSet ? 'acquireAll' : 'acquire';
      const options = this.#checkAcquire(call, given, ACQUIRE_OPTIONS);
      const plan = planOf(call, this.#prefix, target, options, isSet);
      const reject = (error: unknown): void => result.reject(error);
      const resolve = (owned: OwnedLease): void => {
        if (owned.hold.hasEnded) reject(this.#endOf(owned));
        else result.resolve(this.#handOut(firstHandle(owned), plan));
      };
      const entry = this.#entry(plan);
      if (entry === undefined) {
        this.#start(plan, options, undefined, new Callbacks(resolve, reject));
      } else {
        const deliver = this.#reentrancy.deliverer(entry.handle, result);
        inTurn(entry, plan, (handle) => deliver(this.#plain(handle, plan)), reject);
      }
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
    if (!(session instanceof Session)) {
      const wanted = 'wanted what openSession() resolved with, or null';
      throw badRequest('session', `session is ${shown(session)}, ${wanted}`);
    }
    const isOwn =
      Session.isSession(session) && Session.partsOf(session).mapCache === this.#mapCache;
    if (isOwn) return options;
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
    const { waitMs = 0 } = options;
    if (waitMs !== Number.POSITIVE_INFINITY) checkInteger('wait_ms', waitMs, 0);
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
      const plan = planOf(call, this.#prefix, target, options, isSet);
      const scope = this.#owners.scopeFor(options.owner);
      const run = (handle: Handle): void => {
        if (handle.ownedLease.hold.hasEnded) {
          result.reject(this.#endOf(handle.ownedLease));
          return;
        }
        handle.beginUse('works');
        const lease = this.#lease(handle, plan);
        const worked = scope ? () => this.#owners.run(scope, () => work(lease)) : () => work(lease);
        runLocked(handle.ownedLease, lease, () => this.#reentrancy.run(handle, worked), result);
      };
      const reject = (error: unknown): void => result.reject(error);
      const entry = this.#entry(plan);
      if (entry !== undefined) inTurn(entry, plan, run, reject);
      else this.#ownedLease(plan, options, scope).then((owned) => run(firstHandle(owned)), reject);
    } catch (error) {
      result.reject(error);
    }
    return result.promise;
  }

  async acquireInOrder(names: readonly string[], given: InOrderOptions): Promise<LeaseSet> {
    const options = this.#checkAcquire('acquireInOrder', given, IN_ORDER_OPTIONS);
    const acquirer: Acquirer = {
      context: this.#mapCache.context,
      acquire: async (plan, each) => {
        const ownedLease = await this.#ownedLease(plan, each);
        if (ownedLease.hold.hasEnded && this.#mapCache.isClosed) throw this.#endOf(ownedLease);
        ownedLease.isUnused = true;
        return [this.#handOut(firstHandle(ownedLease), plan), ownedLease];
      },
      ownerFor: (all, owner) => this.#owners.ownerFor({ name: '', names: all }, owner),
      isClosed: () => this.#mapCache.isClosed,
    };
    return acquireInOrder(acquirer, fullNames(this.#prefix, names), options);
  }

  async openSession(given: SessionOptions): Promise<Session> {
    const options = checkOptions('openSession', given, ['ttlMs', 'metadata', 'deadlineMs']);
    this.#mapCache.checkAcquiring();
    checkTtl(options.ttlMs);
    const metadata = checkMetadata(options.metadata);
    let deadlineMs = checkDeadline(options.deadlineMs);
    let shard = this.#router.home;
    if (this.#mapCache.isSharded) {
      const timeLeft = this.#router.timeLeft(deadlineMs);
      shard = await this.#router.any(({ leader }) => leader.reach(timeLeft.ms, false));
      deadlineMs = timeLeft.ms;
    }
    const first = await shard.sessions.open({ ...options, deadlineMs });
    return new Session(new SessionParts(this.#mapCache, shard, first, metadata));
  }

  async takeOverSession(credentials: SessionCredentials, given: CallOptions): Promise<TakenOver> {
    const named = checkCredentials(credentials);
    const options = checkOptions('takeOverSession', given, CALL_OPTIONS);
    const timeLeft = this.#router.timeLeft(checkDeadline(options.deadlineMs));
    const { session, leases } = await this.#takeOvers.run(this.#router, named, timeLeft);
    for (const owned of leases) owned.reportAcquired(timeLeft.startMs);
    if (this.#mapCache.isClosed) throw clientClosed('applied');
    return { session, leases: leases.map((owned) => this.#plain(firstHandle(owned), owned)) };
  }

  async resume(ticket: string, given: CallOptions): Promise<Lease> {
    const options = checkOptions('resume', given, CALL_OPTIONS);
    const timeLeft = this.#router.timeLeft(checkDeadline(options.deadlineMs));
    const owned = await resumeLease(this.#router, ticket, timeLeft);
    owned.reportAcquired(timeLeft.startMs);
    if (owned.hold.hasEnded) throw this.#endOf(owned);
    return this.#handOut(firstHandle(owned), owned);
  }

  async withOwner<Result>(owner: string, work: () => Result | Promise<Result>): Promise<Result> {
    if (checkOwner(owner) === null) throw badRequest('owner', 'withOwner: owner is missing');
    checkWork('withOwner(owner, work)', work);
    return this.#owners.run(this.#owners.scopeFor(owner), work);
  }

  #ownedLease(plan: AcquirePlan, options: AcquireOptions, scope?: OwnerScope): Promise<OwnedLease> {
    const result = new Deferred<OwnedLease>();
    this.#start(plan, options, scope, result);
    return result.promise;
  }

  /** `workScope` is that of the work of a withLock. Throws if the client is closed. */
  #start(
    given: AcquirePlan,
    options: AcquireOptions,
    workScope: OwnerScope | undefined,
    caller: Resolver<OwnedLease>,
  ): void {
    this.#mapCache.checkAcquiring();
    const plan = this.#reentrancy.withEnclosing(given);
    checkNotAfter(this.#router, plan);
    const result = reported(this.#mapCache.context, plan, caller);
    if (options.detachable === true) {
      const own = new OwnSessions(plan, result);
      new Standby(this.#router, this.#attempts, own, plan, own).start();
      return;
    }
    const session = askedSessionOf(options);
    const ownerEntry = this.#owners.enter(plan, options.owner, workScope);
    if (ownerEntry === undefined) {
      new Standby(this.#router, this.#attempts, session, plan, result).start();
      return;
    }
    const ownedPlan = { ...plan, ownerEntry, fields: { ...plan.fields, owner: ownerEntry.owner } };
    const dropping = new Callbacks(
      (ownedLease: OwnedLease) => {
        ownerEntry.drop();
        result.resolve(ownedLease);
      },
      (error: unknown) => {
        ownerEntry.drop();
        result.reject(error);
      },
    );
    new Standby(this.#router, this.#attempts, session, ownedPlan, dropping).start();
  }

  /** Why a new lease has already ended. A close between grant and delivery frees its lock. */
  #endOf({ hold }: OwnedLease): HoldfastError | undefined {
    return this.#mapCache.isClosed ? clientClosed('unknown') : hold.error;
  }

  /** Makes the Lease of an acquire outside withLock, which only the program can release. */
  #plain(handle: Handle, plan: Asked & CallOptions): Lease {
    handle.beginUse('plainUses');
    return this.#lease(handle, plan);
  }

  /** As #plain, with a warning if the program drops the lease. */
  #handOut(handle: Handle, plan: Asked & CallOptions): Lease {
    const lease = this.#plain(handle, plan);
    handle.ownedLease.handedOut = new HandedOut(lease, handle);
    return lease;
  }

  #lease(handle: Handle, plan: Asked & CallOptions): Lease {
    const { counters } = this.#mapCache.context;
    return handle.ownedLease.mode === 'semaphore'
      ? new SemaphoreLease(handle, counters, plan.deadlineMs, plan, this.#prefix)
      : new Lease(handle, counters, plan.deadlineMs, plan, this.#prefix);
  }

  /** Undefined unless the acquire is reentrant, and its context has the lease. */
  #entry(plan: AcquirePlan): Entry | undefined {
    const enclosing = plan.isReentrant ? this.#reentrancy.enclosing(plan) : undefined;
    if (enclosing === undefined) return undefined;
    this.#mapCache.checkOpen();
    checkNotAfter(this.#router, plan);
    return enter(enclosing, plan);
  }
}

/** Passes the result of an acquire on, and tells the program's hook of it. */
function reported(
  { report, clock }: ClientContext,
  { name }: AcquirePlan,
  result: Resolver<OwnedLease>,
): Resolver<OwnedLease> {
  if (report === undefined) return result;
  const beganMs = clock.nowMs();
  return new Callbacks(
    (ownedLease: OwnedLease) => {
      ownedLease.reportAcquired(beganMs);
      result.resolve(ownedLease);
    },
    (error: unknown) => {
      const durationMs = clock.nowMs() - beganMs;
      report({ kind: 'acquire_failed', name, durationMs, error: error as Error });
      result.reject(error);
    },
  );
}

function askedSessionOf({ session }: AcquireOptions): AskedSession {
  if (session === undefined) return 'shared';
  return session === null ? 'none' : Session.partsOf(session);
}

function firstHandle(ownedLease: OwnedLease): Handle {
  return new Handle(ownedLease, ownedLease.mode === 'exclusive');
}

type Target = string | readonly string[];

function planOf(
  call: string,
  prefix: string,
  target: Target,
  options: AcquireOptions,
  isSet: boolean,
): AcquirePlan {
  if (!isSet) return planAcquire(fullName(prefix, target as string), options);
  const names = checkDistinctNames(call, fullNames(prefix, target as readonly string[]));
  return planAcquire(names[0] as string, options, names);
}
