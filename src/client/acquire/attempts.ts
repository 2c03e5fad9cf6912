/** Chooses the session and the shard for one request of an acquire, and sends it there. */
import { clientClosed, ErrorCode, HoldfastError } from '../errors.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import { Callbacks, type Resolver } from '../results.js';
import { OwnSessions } from '../session/own-session.js';
import type { SessionCore } from '../session/session-core.js';
import type { ShardMapCache } from '../shards/map-cache.js';
import type { Router } from '../shards/router.js';
import type { Shard } from '../shards/shard.js';
import type { TimeLeft } from '../time/time-left.js';
import type {
  AcquireResult,
  AskedSession,
  OwnedPlan,
  Refused,
  SessionChoice,
} from './acquire-plan.js';
import { acquire } from './acquisition.js';
import { LocalAcquire, LocalAcquires } from './local-acquires.js';
import { RoutedAcquire } from './routed-acquire.js';

export class Attempts {
  /** The leases that have no session, and that the client's close() must release itself. */
  readonly withoutSession: Set<OwnedLease>;
  readonly #router: Router;
  readonly #mapCache: ShardMapCache;
  readonly #localAcquires: LocalAcquires;

  /** A client of one shard has the leases of the `whole` client. */
  constructor(router: Router, whole?: Attempts) {
    this.#router = router;
    this.#mapCache = router.mapCache;
    this.#localAcquires = whole ? whole.#localAcquires : new LocalAcquires();
    this.withoutSession = whole ? whole.withoutSession : new Set();
  }

  /** `nowMs` saves a reading of the clock. */
  start(session: AskedSession, plan: OwnedPlan, given: Resolver<OwnedLease>, nowMs?: number): void {
    const timeLeft = this.#router.timeLeft(plan.deadlineMs, nowMs);
    const shard = this.#router.ownerOf(plan.name);
    const isCounted = session === 'shared' && shard.sessions.isShort(plan.ttlMs);
    const result = isCounted ? new LocalAcquire(this.#localAcquires, plan, given) : given;
    if (isCounted && this.#localAcquires.add(plan) && plan.waitMs > 0) {
      this.#route('short', plan, timeLeft, result);
      return;
    }
    if (session instanceof OwnSessions) {
      this.#route(session, plan, timeLeft, result);
      return;
    }
    const sessionCore = openSessionAt(shard, session, plan);
    if (this.#mapCache.isSharded && (sessionCore === undefined || !shard.leader.hasLeader)) {
      this.#route(session, plan, timeLeft, result);
    } else if (sessionCore !== undefined) {
      this.#send(shard, sessionCore, plan, timeLeft, result, session);
    } else {
      shard.sessions.shared(plan.ttlMs, timeLeft, plan.signal).then(
        (shared) => this.#send(shard, shared, plan, timeLeft, result, session),
        (error: unknown) => result.reject(error),
      );
    }
  }

  #route(
    session: SessionChoice,
    plan: OwnedPlan,
    { startMs }: TimeLeft,
    result: Resolver<OwnedLease>,
    refused?: Refused,
  ): void {
    new RoutedAcquire(this.#router, plan, session, startMs, (...hop) => this.#send(...hop))
      .run(refused)
      .then(
        (ownedLease) => result.resolve(ownedLease),
        (error: unknown) => result.reject(error),
      );
  }

  /**
   * Sends one request to one shard. After a redirect, a route starts in `routeSession`. A hop of a
   * route leaves that out, because its route follows the redirect.
   */
  #send(
    shard: Shard,
    sessionCore: SessionCore | null,
    plan: OwnedPlan,
    timeLeft: TimeLeft,
    result: AcquireResult,
    routeSession?: SessionChoice,
  ): void {
    if (this.#mapCache.isClosing) {
      result.reject(clientClosed('none'));
      return;
    }
    const { cleanup, releases } = shard;
    const reject = (error: unknown, refused?: Refused): void => {
      const isSession = error instanceof HoldfastError && error.number === ErrorCode.SessionExpired;
      if (refused && routeSession) this.#route(routeSession, plan, timeLeft, result, refused);
      else if (isSession && this.#mapCache.isClosing) result.reject(clientClosed(error.outcome));
      else result.reject(error, refused);
      cleanup.endCall();
    };
    const resolve = (ownedLease: OwnedLease): void => {
      if (this.#mapCache.isClosing) {
        ownedLease.abandon(clientClosed('unknown'));
        releases.enqueue(ownedLease);
        reject(clientClosed('unknown'));
        return;
      }
      if (sessionCore === null) this.#keepWithoutSession(ownedLease);
      result.resolve(ownedLease);
      cleanup.endCall();
    };
    cleanup.beginCall();
    acquire(this.#router, shard, plan, sessionCore, timeLeft, new Callbacks(resolve, reject));
  }

  #keepWithoutSession(ownedLease: OwnedLease): void {
    this.withoutSession.add(ownedLease);
    ownedLease.onEnd(() => this.withoutSession.delete(ownedLease));
  }
}

/** Null for an acquire without a session, and undefined if its session is not open at `shard`. */
function openSessionAt(
  shard: Shard,
  session: Exclude<AskedSession, OwnSessions>,
  plan: OwnedPlan,
): SessionCore | null | undefined {
  if (session === 'shared') return shard.sessions.sharedNow(plan.ttlMs);
  return session === 'none' ? null : session.partAt(shard);
}
