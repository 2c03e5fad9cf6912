/**
 * Takes an acquire from shard to shard when its first shard cannot decide it at once.
 *
 * A sequence gets here only when it can have no effect any more, so each hop takes a new one. A
 * free-form id stays the same on every hop.
 */
import { assert } from '../../collections/assert.js';
import { WAIT_UNLIMITED_MS } from '../../limits.js';
import { Commands } from '../../schema/commands.js';
import { ErrorReason } from '../../schema/reasons.js';
import { operationOf } from '../../wire/client/encode.js';
import { ErrorCode, isHoldfastError, isRedirect } from '../errors.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import { OwnSessions } from '../session/own-session.js';
import type { SessionCore } from '../session/session-core.js';
import { closestName } from '../shards/enclosing-lock.js';
import { Route } from '../shards/route.js';
import { needsOneShard, type Router } from '../shards/router.js';
import type { Shard } from '../shards/shard.js';
import type { TimeLeft } from '../time/time-left.js';
import { withinDeadline } from '../time/within-deadline.js';
import {
  type AcquireResult,
  cancelled,
  type OwnedPlan,
  type Refused,
  type SessionChoice,
} from './acquire-plan.js';

type Send = (
  shard: Shard,
  sessionCore: SessionCore | null,
  plan: OwnedPlan,
  timeLeft: TimeLeft,
  result: AcquireResult,
) => void;

export class RoutedAcquire {
  readonly #route: Route;
  /** The time that is left of the deadline and the wait together. */
  readonly #total: TimeLeft;
  #refused: Refused | undefined;

  constructor(
    private readonly router: Router,
    private readonly plan: OwnedPlan,
    private readonly session: SessionChoice,
    private readonly startMs: number,
    private readonly send: Send,
  ) {
    this.#route = new Route(router, plan.name);
    this.#route.hasOwnId = plan.requestId === null;
    this.#total = router.timeLeft(plan.deadlineMs + plan.extensionMs - this.#elapsedMs);
  }

  /** `first` is the refusal of an attempt that was made without a route. */
  async run(first?: Refused): Promise<OwnedLease> {
    const route = this.#route;
    for (let refused = first; ; ) {
      let sessionCore: SessionCore | null | undefined;
      try {
        if (refused !== undefined) await this.#follow(refused);
        while (sessionCore === undefined) sessionCore = await route.unlessMoved(this.#prepare());
        this.#checkWanted();
      } catch (error) {
        if (route.mayHaveEffect) this.plan.progress.cancelled = this.#refused?.cancel();
        throw route.failure(error);
      }
      const answer = await this.#attempt(sessionCore);
      if (!('error' in answer)) return answer;
      refused = answer;
    }
  }

  get #elapsedMs(): number {
    return this.router.mapCache.context.clock.nowMs() - this.startMs;
  }

  /** Waiting for a move counts as waiting for the lock, so it does not use up the deadline. */
  #stepTime(): TimeLeft {
    const { deadlineMs } = this.plan;
    const leftMs = this.#route.pauses > 0 ? deadlineMs : deadlineMs - this.#elapsedMs;
    return this.router.timeLeft(Math.min(leftMs, this.#total.ms));
  }

  #checkWanted(): void {
    this.router.mapCache.checkAcquiring();
    if (this.plan.signal?.aborted === true) throw cancelled(this.plan, 'none');
  }

  async #follow(refused: Refused): Promise<void> {
    const { plan, router } = this;
    const route = this.#route;
    this.#refused = refused;
    route.shard = refused.shard;
    route.mayHaveEffect = refused.mayHaveEffect;
    if (refused.hasWaited) route.pauses += 1;
    this.#checkWanted();
    if (plan.fields.notAfter != null && !router.isPinned && isRedirect(refused.error)) {
      throw needsOneShard('notAfterMs');
    }
    if (router.isPinned && (await this.#checkPrevious(refused))) return;
    await route.follow(refused.error, this.#total, plan.signal);
  }

  /**
   * A client of one shard must have no effect in another, so it makes a detour with a lookup.
   * Resolves with true if the previous owner does not know the id.
   */
  async #checkPrevious({ error }: Refused): Promise<boolean> {
    const { plan, router } = this;
    const detour = isRedirect(error) ? error.details.redirect : undefined;
    if (detour === undefined || detour.shard === detour.owner || plan.requestId === null)
      return false;
    if (!router.mapCache.numbered(detour.shard)) await router.refresh(this.#stepTime());
    const lookup = operationOf(Commands.Lookup, { request: plan.requestId, lockName: plan.name });
    try {
      await router.mapCache.numbered(detour.shard)?.read(lookup, this.#stepTime().ms);
      return false;
    } catch (answer) {
      if (!isRedirect(answer)) throw answer;
      if (answer.details.redirect?.checkedEpoch !== detour.epoch) return false;
      this.#route.checkedEpoch = detour.epoch;
      return true;
    }
  }

  /** A request is tied to its shard once it is sent, so it first waits for a leader there. */
  async #prepare(): Promise<SessionCore | null> {
    const { plan, session, router } = this;
    const { shard } = this.#route;
    const { leader, context } = shard;
    const timeLeft = this.#stepTime();
    const within = <Value>(
      what: string,
      step: Promise<Value>,
      deadlineMs: number,
    ): Promise<Value> =>
      withinDeadline(context, step, {
        what: `${what} to the shard ${shard.name}`,
        deadlineMs,
        signal: plan.signal,
        codeAtDeadline: () => (leader.hasLeader ? ErrorCode.DeadlinePassed : ErrorCode.NoQuorum),
      });
    this.#checkWanted();
    checkNotAfter(router, plan);
    // The ping fails by its own deadline, and says why.
    if (!leader.hasLeader)
      await within('the connection', leader.reach(timeLeft.ms, false), Infinity);
    // A step that was abandoned must not add a part to the session.
    if (session === 'none' || shard !== this.#route.shard) return null;
    if (session === 'shared') return shard.sessions.shared(plan.ttlMs, timeLeft, plan.signal);
    if (session === 'short') return shard.sessions.short(plan.ttlMs, timeLeft, plan.signal);
    if (session instanceof OwnSessions) {
      const opening = session.at(shard, plan.ttlMs, timeLeft);
      return within('the request for a session', opening, timeLeft.ms);
    }
    return (
      session.partAt(shard) ??
      within('the extension of the session', session.open(shard, timeLeft.ms), timeLeft.ms)
    );
  }

  /** After a pause at `shard` has refused the acquire, names a lock that may get it through. */
  #within(shard: Shard): string | undefined {
    const { error, shard: refuser } = this.#refused ?? {};
    const isPaused = isHoldfastError(error) && error.details.reason === ErrorReason.Paused;
    if (!isPaused || refuser !== shard) return undefined;
    const { name, enclosing = [] } = this.plan;
    return closestName(
      name,
      enclosing.filter((each) => this.router.ownerOf(each) === shard),
    );
  }

  #attempt(sessionCore: SessionCore | null): Promise<OwnedLease | Refused> {
    const { plan } = this;
    assert(
      (sessionCore === null) === (this.session === 'none'),
      'an acquire has a session on every hop or on none',
    );
    const { shard, checkedEpoch, mayHaveEffect, pauses } = this.#route;
    const timeLeft = this.#stepTime();
    // A shard compares the parameters of all requests with one id.
    const mayShorten = pauses > 0 && plan.waitMs > 0 && plan.requestId === null && !mayHaveEffect;
    const leftMs = mayShorten ? Math.max(1, Math.ceil(plan.waitMs - this.#elapsedMs)) : plan.waitMs;
    const waitMs = Number.isFinite(leftMs) ? leftMs : WAIT_UNLIMITED_MS;
    const earlier = sessionCore === null ? this.#refused : undefined;
    const hop: OwnedPlan = {
      ...plan,
      earlier,
      extensionMs: Math.max(0, this.#total.ms - timeLeft.ms),
      fields: {
        ...plan.fields,
        waitMs: earlier?.mayHaveEffect ? earlier.waitMs : waitMs,
        checkedEpoch: sessionCore === null ? checkedEpoch : null,
        within: this.#within(shard),
      },
    };
    return new Promise((resolve, reject) => {
      this.send(shard, sessionCore, hop, timeLeft, {
        resolve,
        reject: (error, refused) => (refused === undefined ? reject(error) : resolve(refused)),
      });
    });
  }
}

/** Rejects `notAfterMs` unless it is clear whose time it is in, since each shard has its own. */
export function checkNotAfter(router: Router, { fields }: OwnedPlan): void {
  if (fields.notAfter == null || router.isPinned) return;
  if (router.ownersUnder('').some(({ number }) => number !== 0)) throw needsOneShard('notAfterMs');
}
