/**
 * The session of one detachable lease. It is closed when the acquire fails or the lease ends, but
 * only after the cancel or the release, because a close cannot waive a minimum hold.
 */
import { assert } from '../../collections/assert.js';
import { hexOf } from '../../collections/bytes.js';
import { placedId } from '../../schema/shards/placed-id.js';
import { CLOSE_DEADLINE_DEFAULT_MS } from '../bounds.js';
import { badRequest, isBadRequest } from '../errors.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import { ignore } from '../mark-handled.js';
import type { AcquirePlan } from '../options.js';
import type { Resolver } from '../results.js';
import type { Shard } from '../shards/shard.js';
import type { TimeLeft } from '../time/time-left.js';
import type { SessionCore } from './session-core.js';

async function leave(session: SessionCore, lease: OwnedLease, timeLeft: TimeLeft): Promise<string> {
  const { shard } = session;
  session.isLeft = true;
  lease.release(timeLeft.ms);
  session.detach();
  assert(lease.hold.hasEnded && session.hold.hasEnded, 'a ticket has no other holder');
  if (lease.hold.error !== undefined) throw lease.hold.error;
  await shard.parking.park(session.attachOperation(), timeLeft.ms);
  return `hft1.${placedId(session.key, shard.number)}.${hexOf(session.secret)}`;
}

/** Makes `session` end with its only lease. */
export function dedicate(session: SessionCore, lease: OwnedLease): void {
  assert(session.leaseCount <= 1, 'a ticket passes on exactly one lease');
  const close = (): void => void session.close(CLOSE_DEADLINE_DEFAULT_MS);
  // The end is announced just before the release is sent.
  const closeLater = (): void =>
    void Promise.resolve()
      .then(() => lease.askedRelease?.promise)
      .then(close, close);
  session.isImplicit = true;
  lease.ownSession = {
    renew: (deadlineMs) => session.renewWith(null, deadlineMs),
    leave: (timeLeft) => leave(session, lease, timeLeft),
  };
  if (lease.hold.hasEnded) closeLater();
  else lease.onEnd(closeLater);
}

/** The sessions of one acquire. It opens another after a redirect or a lost session. */
export class OwnSessions implements Resolver<OwnedLease> {
  readonly #opened: SessionCore[] = [];
  #isOver = false;

  constructor(
    private readonly plan: AcquirePlan,
    private readonly result: Resolver<OwnedLease>,
  ) {}

  resolve(lease: OwnedLease): void {
    this.#keep(lease, this.plan.deadlineMs).then(
      () => this.result.resolve(lease),
      (error: unknown) => this.result.reject(error),
    );
  }

  reject(error: unknown): void {
    void Promise.resolve(this.plan.progress.cancelled).then(() => this.#close());
    this.result.reject(error);
  }

  /** Where a session cannot have the lease's TTL, it starts with the default. */
  async at(shard: Shard, ttlMs: number | null, timeLeft: TimeLeft): Promise<SessionCore> {
    const known = this.#opened.find((each) => each.shard === shard && each.isLive);
    if (known !== undefined) return known;
    const session = await shard.sessions.openOwn(ttlMs, timeLeft.ms).catch((error: unknown) => {
      if (ttlMs === null || !isBadRequest(error)) throw error;
      return shard.sessions.openOwn(null, timeLeft.ms);
    });
    this.#opened.push(session);
    if (this.#isOver) this.#close();
    return session;
  }

  /** Resolves when the session lasts as long as the lease's TTL, or gives the lease back. */
  async #keep(lease: OwnedLease, deadlineMs: number): Promise<void> {
    const at = this.#opened.findIndex((each) => lease.isIn(each));
    assert(at >= 0, 'a detachable lease is in a session of its own');
    const session = this.#opened.splice(at, 1)[0] as SessionCore;
    this.#close();
    lease.isUnused = true;
    dedicate(session, lease);
    try {
      await session.ensureTtl(lease.ttlMs, deadlineMs);
      if (!lease.hold.isLive) throw lease.hold.error;
    } catch (error) {
      lease.release(deadlineMs).promise.catch(ignore);
      if (!isBadRequest(error)) throw error;
      const needs = `a detachable lease needs a session with its TTL of ${lease.ttlMs} ms`;
      throw badRequest('ttl_ms', `${needs}: ${error.message}`);
    }
    lease.isUnused = false;
  }

  #close(): void {
    this.#isOver = true;
    for (const session of this.#opened.splice(0)) void session.close(CLOSE_DEADLINE_DEFAULT_MS);
  }
}
