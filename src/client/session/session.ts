/** The public Session, a handle to a SessionCore in each shard that it uses. */

import { hexOf } from '../../collections/bytes.js';
import { placedId } from '../../schema/shards/placed-id.js';
import { CLOSE_DEADLINE_DEFAULT_MS } from '../bounds.js';
import { brand } from '../brand.js';
import { type CallOptions, checkEndDeadline } from '../call-options.js';
import { HoldfastError } from '../errors.js';
import { showInLogs } from '../inspect.js';
import { giveUp } from '../lease/kept-leases.js';
import { checked, ignore, markHandled } from '../mark-handled.js';
import type { SessionParts } from '../shards/session-parts.js';
import type { SessionCore } from './session-core.js';

/**
 * `open`: alive. `jeopardy`: a renewal is unanswered, or there is no leader. `lost`: its leases are
 * gone or may be. `closed`: by close() or detach().
 */
export type SessionState = 'open' | 'jeopardy' | 'lost' | 'closed';

/** How to open a session. */
export interface SessionOptions {
  /** TTL in ms, 1,000 … 86,400,000 unless a policy says otherwise; default 30,000. */
  readonly ttlMs?: number;
  /** Shown beside the session, at most 1,024 bytes. */
  readonly metadata?: Uint8Array | string;
  /** Milliseconds until the call is failed, 1 … 60,000; default 10,000. */
  readonly deadlineMs?: number;
}

/** What another process needs to take a session over, in hexadecimal digits. */
export interface SessionCredentials {
  readonly id: string;
  readonly secret: string;
  /** detach() adds these if there are several. Only a session from version 0.2.0 needs them. */
  readonly parts?: readonly SessionPart[];
}

/** The part of a session in one shard. Given this, takeOverSession takes only that part. */
export interface SessionPart extends SessionCredentials {
  readonly shard: string;
}

function partOf({ key, secret, shard }: SessionCore): SessionPart {
  return { shard: shard.name, id: placedId(key, shard.number), secret: hexOf(secret) };
}

/**
 * A session: while it is open, one renewal loop keeps alive it and all leases acquired through it.
 *
 * @example
 * await using session = await client.openSession({ ttlMs: 15_000 });
 * session.signal.addEventListener('abort', () => stopWorking());
 * const lease = await client.acquire('shards/7', { session });
 */
export class Session implements AsyncDisposable {
  readonly #sessionCore: SessionCore;
  readonly #parts: SessionParts;
  #close: Promise<void> | undefined;

  /** Programs call client.openSession. */
  constructor(parts: SessionParts) {
    this.#sessionCore = parts.first;
    this.#parts = parts;
  }

  /** @internal */
  static partsOf(session: Session): SessionParts {
    return session.#parts;
  }

  /** True for a session that this copy of the package has opened; for the client only. */
  static isSession(value: unknown): value is Session {
    return typeof value === 'object' && value !== null && #sessionCore in value;
  }

  /** Identifies the session in lists: 32 hexadecimal digits, or 34 outside `main`. No secret. */
  get id(): string {
    return partOf(this.#sessionCore).id;
  }

  /** One for each shard that it has used. `id` and `secret` are those of the first. */
  get parts(): SessionPart[] {
    return this.#parts.all.map(partOf);
  }

  /** With `id`, it lets another process call takeOverSession. Keep it out of logs. */
  get secret(): string {
    return hexOf(this.#sessionCore.secret);
  }

  /** Whether the session is alive, as far as this process can know. Reads the clock. */
  get state(): SessionState {
    const states = this.#parts.all.map(({ hold }) => hold.state);
    const state = this.#sessionCore.hold.state;
    if (state === 'held') return states.includes('jeopardy') ? 'jeopardy' : 'open';
    return state === 'released' ? 'closed' : state;
  }

  /**
   * Aborts when the session is lost, at its safe deadline at the latest; the reason is a
   * HoldfastError (LEASE_EXPIRED or SESSION_EXPIRED). Does not abort on close(). Reads the clock.
   */
  get signal(): AbortSignal {
    for (const { hold } of this.#parts.all) hold.review();
    return this.#sessionCore.hold.signal;
  }

  /** TTL that the cluster granted, ms. */
  get ttlMs(): number {
    return this.#sessionCore.ttlMs;
  }

  /** Leases that live in this session now. */
  get leaseCount(): number {
    return this.#parts.all.reduce((sum, part) => sum + part.leaseCount, 0);
  }

  /** Milliseconds until the safe deadline; 0 when the session is over. */
  remainingMs(): number {
    return Math.min(...this.#parts.all.map(({ hold }) => hold.remainingMs()));
  }

  /** Resolves once open; rejects with the reason when lost or closed. Settles by the deadline. */
  ready(): Promise<void> {
    const ready = Promise.all(this.#parts.all.map(({ hold }) => hold.ready()));
    return markHandled(ready.then(() => (this.state === 'jeopardy' ? this.ready() : undefined)));
  }

  /**
   * Leaves the session and its leases to a successor, and returns what takeOverSession needs. This
   * process stops renewing, its waits fail and the signals of its leases abort. Nothing is sent, so
   * the successor has until the leases expire. Throws if the session is lost or closed.
   */
  detach(): SessionCredentials {
    this.#parts.detach();
    const { id, secret, parts } = this;
    return { id, secret, ...(parts.length > 1 && { parts }) };
  }

  /**
   * Closes the session: its waits are cancelled, its leases end and their signals abort. The lock
   * delay of each lease follows, because its work may still be under way. The work of a withLock
   * keeps its lock, as in Client.close.
   *
   * Idempotent. Resolves when the cluster has answered. Rejects UNKNOWN_OUTCOME or DEADLINE_PASSED
   * after `deadline` (ms or `{ deadlineMs }`, default 2,000); the close is then repeated in the
   * background.
   */
  close(deadline?: number | CallOptions): Promise<void> {
    return checked(() => {
      const deadlineMs = checkEndDeadline('close', deadline, CLOSE_DEADLINE_DEFAULT_MS);
      const { all } = this.#parts;
      const leases = all.flatMap((part) => part.leases);
      const closes = [giveUp(leases, deadlineMs), ...all.map((part) => part.close(deadlineMs))];
      const closed = markHandled(Promise.all(closes).then(ignore));
      this.#close ??= closed;
      return this.#close;
    });
  }

  /** close() for `await using`: a failure is counted in releaseFailures, since the TTL ends it. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.close();
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      this.#sessionCore.shard.context.counters.releaseFailures += 1;
    }
  }
}
brand(Session, 'Session');
showInLogs(Session, ['state', 'ttlMs', 'leaseCount']);
