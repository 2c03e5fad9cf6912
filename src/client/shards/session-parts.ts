/** The parts of an explicit session, one in each shard that it has used. They are lost together. */
import { assert } from '../../collections/assert.js';
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import { CLOSE_DEADLINE_DEFAULT_MS } from '../bounds.js';
import { ErrorCode, HoldfastError, isHoldfastError } from '../errors.js';
import type { SessionCore } from '../session/session-core.js';
import type { ShardServices } from '../shard-services.js';
import { TimeLeft } from '../time/time-left.js';

/** A session uses only this part of a shard. */
interface Shard extends ShardServices {
  readonly sessions: { open(options: { readonly ttlMs: number }): Promise<SessionCore> };
}

export class SessionParts {
  readonly #parts = new Map<Shard, SessionCore>();
  readonly #opening = new Map<Shard, Promise<SessionCore>>();
  /** No acquire uses these yet, because a take-over would miss its lease. */
  readonly #unrecorded = new Set<SessionCore>();
  #isLost = false;

  constructor(
    /** Identifies the client that opened the session. */
    readonly mapCache: object,
    shard: Shard,
    readonly first: SessionCore,
    private readonly metadata: Uint8Array | null = null,
  ) {
    this.add(shard, first);
  }

  get all(): SessionCore[] {
    return [...this.#parts.values()];
  }

  partAt(shard: Shard): SessionCore | undefined {
    const part = this.#parts.get(shard);
    return part === undefined || this.#unrecorded.has(part) ? undefined : part;
  }

  /** Concurrent acquires share one opening. Rejects SESSION_EXPIRED once the session is over. */
  open(shard: Shard, deadlineMs: number): Promise<SessionCore> {
    const opening =
      this.#opening.get(shard) ??
      this.#openPart(shard, Math.max(deadlineMs, REQUEST_DEADLINE_DEFAULT_MS)).finally(() =>
        this.#opening.delete(shard),
      );
    this.#opening.set(shard, opening);
    return opening;
  }

  add(shard: Shard, part: SessionCore): SessionCore {
    assert(!this.#parts.has(shard), 'a session has one part in each shard');
    this.#parts.set(shard, part);
    if (part !== this.first) this.#unrecorded.add(part);
    // The part may have been taken over, and then the successor is about to take the others.
    part.beforeGone = () => {
      for (const other of this.all) other.isLeft ||= other !== part && !other.hold.hasEnded;
    };
    part.afterLoss = (cause) => this.#loseOthers(part, cause);
    return part;
  }

  /** See Session.detach. All parts are left before any signal aborts, so listeners free nothing. */
  detach(): void {
    const { all } = this;
    for (const { hold } of all) hold.review();
    for (const part of all) part.checkDetachable();
    for (const part of all) part.isLeft = true;
    for (const part of all) part.detach();
  }

  /** Tells the first part of another one, so that a take-over of the first finds it. */
  async record(part: SessionCore, deadlineMs: number): Promise<SessionCore> {
    await this.first.keepPart(part, deadlineMs);
    this.#unrecorded.delete(part);
    return part;
  }

  async #openPart(shard: Shard, deadlineMs: number): Promise<SessionCore> {
    const { first, metadata } = this;
    const timeLeft = new TimeLeft(shard.context.clock, deadlineMs);
    const tooLate = (what: string) => (error: unknown) => {
      if (!isHoldfastError(error, 'UNKNOWN_OUTCOME')) throw error;
      // The acquire was not sent, and a part that nobody knows expires by itself.
      const message = `the shard ${what} of the session in time`;
      throw new HoldfastError(ErrorCode.DeadlinePassed, { message, retryable: true });
    };
    if (first.isLive) {
      const options = { ttlMs: first.ttlMs, deadlineMs, ...(metadata && { metadata }) };
      const part =
        this.#parts.get(shard) ??
        (await shard.sessions.open(options).catch(tooLate(`${shard.name} did not open its part`)));
      if (first.isLive) {
        if (!this.#parts.has(shard)) this.add(shard, part);
        const recording = this.record(part, timeLeft.ms);
        return recording.catch(tooLate(`${first.shard.name} did not record a new part`));
      }
      void part.close(CLOSE_DEADLINE_DEFAULT_MS);
    }
    const message = 'the session of this acquire is over';
    throw new HoldfastError(ErrorCode.SessionExpired, { message, outcome: 'none' });
  }

  /** Parts that are left expire by their TTL, unless the cluster rules a take-over out. */
  #loseOthers(lost: SessionCore, cause: HoldfastError): void {
    if (this.#isLost) return;
    this.#isLost = true;
    // SESSION_EXPIRED would mean that the other parts need no close.
    const message = `the session was lost in the shard ${lost.shard.name}: ${cause.message}`;
    const error = new HoldfastError(ErrorCode.LeaseExpired, { message, cause });
    const left = this.all.filter(({ isLeft }) => isLeft);
    for (const other of this.all) other.loseWithOther(error);
    if (left.length === 0) return;
    void lost.wasExpelled().then((isExpelled) => {
      for (const part of left) part.finishLoss(isExpelled);
    });
  }
}
