/**
 * Leader election on top of a lock: campaigning is an acquire, proclaiming a renewal with metadata,
 * and resigning a release.
 */

import { REQUEST_DEADLINE_MAX_MS } from '../../limits.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { brand } from '../brand.js';
import type { ReleaseOptions } from '../call-options.js';
import type { ClientContext } from '../context.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { showInLogs } from '../inspect.js';
import type { HoldState } from '../lease/hold.js';
import type { Lease } from '../lease/lease.js';
import type { LockView } from '../lock-view.js';
import { checked, ignore, markHandled } from '../mark-handled.js';
import { checkValue } from '../options.js';
import { OUTAGES } from '../outage-log.js';
import type { HolderView, TermsView } from '../row-views.js';
import { withinDeadline } from '../time/within-deadline.js';
import type { WatchItem } from './watch.js';

/** A won election. Leadership lasts exactly as long as its lease. */
export class Leadership implements AsyncDisposable {
  readonly lease: Lease;

  /** Programs call client.elect. */
  constructor(lease: Lease) {
    this.lease = lease;
  }

  /** Fencing token of this leadership: pass it with whatever the leader does. */
  get token(): number {
    return this.lease.token;
  }

  /** Aborts when leadership is lost. */
  get signal(): AbortSignal {
    return this.lease.signal;
  }

  /** The state of its lease. Reads the clock. */
  get state(): HoldState {
    return this.lease.state;
  }

  /** Milliseconds until the safe deadline; 0 when leadership is over. */
  remainingMs(): number {
    return this.lease.remainingMs();
  }

  /** Resolves when the lease is held. Rejects as Lease.ready does. */
  ready(): Promise<void> {
    return this.lease.ready();
  }

  /**
   * Changes the value that observers read, and renews. Rejects as Lease.renew does. It causes no
   * event, so read the new value with `get`.
   */
  proclaim(value: string): Promise<void> {
    return checked(() => this.lease.renew({ metadata: checkValue(value) }));
  }

  /** Steps down: the next candidate leads. */
  resign(deadline?: number | ReleaseOptions): Promise<void> {
    return markHandled(this.lease.release(deadline).then(ignore));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.lease[Symbol.asyncDispose]();
  }
}
brand(Leadership, 'Leadership');
showInLogs(Leadership, ['state', 'lease']);

/** The current leader, as observers see it. */
export type LeaderView =
  | { readonly type: 'leader'; readonly token: number; readonly value: string | null }
  | { readonly type: 'no-leader' };

/** Readers and holders of permits are no leaders. */
function isExclusive({ mode = 'exclusive' }: TermsView): boolean {
  return mode === 'exclusive';
}

function viewOf(holder: HolderView | null): LeaderView {
  if (holder === null || !isExclusive(holder)) return { type: 'no-leader' };
  const value = holder.metadata === null ? null : decodeText(holder.metadata);
  return { type: 'leader', token: holder.token, value };
}

/**
 * Yields the current leader and every change. A leader that is gone before its value is read is
 * reported without one. Ends when `read` resolves with undefined.
 */
export async function* observe(
  items: AsyncIterable<WatchItem>,
  read: () => Promise<LockView | undefined>,
): AsyncGenerator<LeaderView, void, undefined> {
  /** The end of a lease is reported as no leader, unless the next event hands the lock over. */
  let endedRevision = 0;
  for await (const item of items) {
    const isElected = item.type === 'granted' && isExclusive(item);
    if (endedRevision > 0) {
      const isHandedOver = isElected && item.revision === endedRevision + 1;
      if (!isHandedOver) yield { type: 'no-leader' };
      endedRevision = 0;
    }
    if (item.type === 'snapshot') yield viewOf(item.locks[0]?.holder ?? null);
    if (item.type === 'downgraded') yield { type: 'no-leader' };
    if (item.type === 'ended' && isExclusive(item)) {
      const lock = await read();
      if (lock === undefined) return;
      if (viewOf(lock.holder).type === 'no-leader') yield { type: 'no-leader' };
      else endedRevision = item.revision;
    }
    if (!isElected) continue;
    const lock = await read();
    if (lock === undefined) return;
    const { holder } = lock;
    const isPresent = holder !== null && holder.token === item.token && isExclusive(holder);
    yield isPresent ? viewOf(holder) : { type: 'leader', token: item.token, value: null };
  }
}

/**
 * Repeats `read` for as long as nobody answers it, because an observer outlasts an outage as its
 * watch does. Resolves with undefined as soon as `signal` aborts.
 */
export async function readUntilAnswered(
  context: ClientContext,
  read: () => Promise<LockView>,
  signal: AbortSignal | undefined,
  onRetry: (error: HoldfastError) => void,
): Promise<LockView | undefined> {
  const patience = {
    what: 'the read of an election',
    deadlineMs: REQUEST_DEADLINE_MAX_MS,
    signal,
    codeAtDeadline: () => ErrorCode.DeadlinePassed,
  };
  for (;;) {
    try {
      return await withinDeadline(context, read(), patience);
    } catch (error) {
      if (signal?.aborted === true) return undefined;
      if (!(error instanceof HoldfastError && OUTAGES.includes(error.code))) throw error;
      onRetry(error);
    }
  }
}
