/**
 * Fencing for object stores with conditional writes.
 *
 * A write stores immutable data under a new key, then replaces the head on the condition that it is
 * still the one whose token was checked. The store therefore also refuses a write that was delayed
 * in the network.
 */

import { randomBytes } from 'node:crypto';
import { brand } from '../../client/brand.js';
import { badRequest, ErrorCode, HoldfastError, suppress } from '../../client/errors.js';
import { checkName } from '../../client/options.js';
import type { ErrorOutcome } from '../../schema/errors.js';
import { checkBoolean, checkMethods, checkObject, checkString } from '../arguments.js';
import {
  checkFence,
  checkMayWrite,
  checkToken,
  type Fence,
  judgeFence,
  type Mark,
  type Marks,
  markOf,
  marksAfterBarrier,
} from '../fence.js';
import type { Guard } from '../guard.js';
import { otherLock, StaleTokenError, unknownWrite } from '../stale-token.js';
import { type GuardObserver, Tally } from '../tally.js';
import { decodeHead, encodeHead, type Head } from './head.js';
import { checkBody, checkHeaderValue, DOT_SEGMENT, type ObjectStore } from './object-store.js';
import { NEVER_REPLACES, type ProbeResult, probeConditions } from './probe.js';
import { backOff, withRetries } from './retry.js';
import { failedWrite, isPermanent, isTimeout, ObjectStoreError } from './store-error.js';

export interface ObjectGuardOptions {
  readonly observer?: GuardObserver;
  /**
   * False skips the probe before the first write, for a store that `holdfast guard migrate` has
   * checked. On a store that ignores conditions, stale writes then pass unnoticed. Default true.
   */
  readonly probe?: boolean;
}

/** The content of a guarded object. */
export interface GuardedObject {
  readonly body: Uint8Array;
  readonly contentType: string;
  /** The object's mark: the token of the last exclusive write, or of a higher barrier. */
  readonly token: number;
}

/** The head that was read, and the ETag on which replacing it is conditional. */
interface Found {
  readonly head: Head | null;
  readonly etag: string | null;
}

/** The fields of the head that a write changes. Without `data`, the content is kept. */
interface NextHead {
  readonly nonce: string;
  readonly data?: string | null;
  readonly contentType?: string;
}

const RESOURCE = 's3';
const ATTEMPTS_MAX = 24;
/** How many attempts to replace the head may time out. */
const TIMEOUTS_MAX = 3;
const FIRST_PAUSE_MS = 5;
const NONCE_BYTES = 12;
const TOKEN_DIGITS = 16;
/** What a data key adds to the guarded key: a dot, the token, a dash and the nonce. */
const SUFFIX_BYTES = 2 + TOKEN_DIGITS + 2 * NONCE_BYTES;
const NO_MARKS: Marks = { token: 0 };
const TYPE_DEFAULT = 'application/octet-stream';

/** A store is probed once, however many guards use it. */
const probes = new WeakMap<ObjectStore, Promise<ProbeResult>>();

export class ObjectGuard implements Guard {
  readonly tally: Tally;
  /** Failed deletions of unreferenced data. Leftover data only costs space. */
  cleanupErrors = 0;
  readonly #store: ObjectStore;
  readonly #key: string;
  readonly #probesFirst: boolean;

  /** @param key of the guarded object. Nothing else may write it or keys that begin `key + '.'`. */
  constructor(store: ObjectStore, key: string, options: ObjectGuardOptions = {}) {
    checkMethods('store', store, ['get', 'put', 'delete']);
    checkObject('options', options);
    if (checkString('key', key) === '') throw badRequest('key', 'key is empty');
    store.checkKey?.(key, SUFFIX_BYTES);
    this.#probesFirst = checkBoolean('probe', options.probe ?? true);
    this.#store = store;
    this.#key = key;
    this.tally = new Tally(RESOURCE, options.observer);
  }

  /**
   * Replaces the object. Rejects with:
   * - StaleTokenError: the object is unchanged.
   * - CONFLICT: another lock guards the object.
   * - UNKNOWN_OUTCOME: the store gave no definite answer. Retrying is safe.
   * - BAD_REQUEST `store`: the store does not enforce conditional writes.
   * - BAD_REQUEST `kind`: the fence is shared.
   */
  async write(fence: Fence, body: Uint8Array, contentType: string = TYPE_DEFAULT): Promise<void> {
    const checked = checkFence(fence);
    checkMayWrite(checked, 'write');
    const bytes = checkBody(body);
    checkHeaderValue('contentType', contentType);
    const found = await this.#find();
    // Check before the upload too, so that a stale writer fails early.
    this.#judge(checked, found.head, 'none');
    await this.#requireSafeStore(checked);
    await this.#replace(checked, found, await this.#upload(checked, bytes, contentType));
  }

  /**
   * Records the token and returns the object; call it before the first write. Older writers are
   * then refused, so only this holder or a newer one can replace what was read. With a shared fence
   * this is the guarded read, and older readers still pass. Otherwise it rejects as `write` does.
   */
  async claim(fence: Fence): Promise<GuardedObject | null> {
    const checked = checkFence(fence);
    const found = await this.#find();
    await this.#requireSafeStore(checked);
    await this.#replace(checked, found, { nonce: newNonce() });
    return this.read();
  }

  /** Removes the object, but keeps the head with the mark. Rejects as `write` does. */
  async remove(fence: Fence): Promise<void> {
    const checked = checkFence(fence);
    checkMayWrite(checked, 'remove');
    const found = await this.#find();
    await this.#requireSafeStore(checked);
    await this.#replace(checked, found, { nonce: newNonce(), data: null, contentType: '' });
  }

  /** The current object, or null if there is none. Needs no token. */
  async read(): Promise<GuardedObject | null> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      const { head } = await this.#find();
      if (head === null || head.data === null) return null;
      const stored = await this.#store.get(head.data);
      const { contentType, token } = head;
      if (stored !== null) return { body: stored.body, contentType, token };
      await backOff(attempt, FIRST_PAUSE_MS); // it was replaced between the two reads
    }
    throw new Error(`${this.#key} was replaced ${ATTEMPTS_MAX} times while it was read`);
  }

  async raise(lock: string, token: number): Promise<Mark> {
    const fence = checkFence({ lock, token: checkToken(token) });
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      const { head, etag } = await this.#find();
      this.#checkLock(fence, head);
      await this.#requireSafeStore(fence);
      if (head !== null && head.token >= token) break;
      const { data, contentType } = head ?? { data: null, contentType: '' };
      const marks = marksAfterBarrier(head ?? NO_MARKS, token);
      const bytes = encodeHead({ lock, ...marks, nonce: newNonce(), data, contentType });
      // If an unanswered PUT was applied, its retry fails the condition and the next read sees it.
      if (await withRetries(() => this.#store.put(this.#key, bytes, { condition: etag }))) break;
      await backOff(attempt, FIRST_PAUSE_MS);
    }
    const mark = await this.mark(lock);
    if (mark.token < token) throw unknownWrite(RESOURCE, fence, await this.#whyRefused());
    this.tally.onRaised(fence, mark.token);
    return mark;
  }

  async mark(lock: string): Promise<Mark> {
    checkName(lock);
    const { head } = await this.#find();
    if (head !== null && head.lock !== lock) throw this.#otherLock(head);
    return markOf(lock, head ?? NO_MARKS, null);
  }

  /**
   * Probes whether the store enforces If-None-Match and If-Match, with a temporary object below
   * `key + '.'`. Returns one sentence per weakness. Rejects when the store refuses the probe.
   */
  async weaknesses(): Promise<string[]> {
    return [...(await this.#probe()).weaknesses];
  }

  /** Caches the result per store object. A failed probe is not cached. */
  #probe(): Promise<ProbeResult> {
    const store = this.#store;
    const known = probes.get(store);
    if (known !== undefined) {
      // The store may have refused another guard's probe because of that guard's key.
      return known.catch((error) => (isPermanent(error) ? this.#probe() : Promise.reject(error)));
    }
    const probing = withRetries(async () => {
      const key = `${this.#key}.probe-${newNonce()}`;
      try {
        return await probeConditions(store, key);
      } finally {
        await this.#clean(key);
      }
    }).catch((error: unknown) => {
      probes.delete(store);
      throw error;
    });
    probes.set(store, probing);
    return probing;
  }

  async #requireSafeStore(fence: Fence): Promise<void> {
    if (!this.#probesFirst) return;
    const { isSafe, weaknesses } = await this.#probe().catch((error: unknown) => {
      throw failedWrite(fence, error);
    });
    if (isSafe) return;
    throw badRequest('store', `${RESOURCE} cannot check fencing tokens: ${weaknesses.join('; ')}`);
  }

  /** The reason why every attempt at the head failed its condition. */
  async #whyRefused(): Promise<Error> {
    const probed = await probes.get(this.#store)?.catch(() => undefined);
    const hint = probed?.weaknesses.includes(NEVER_REPLACES) ? `, or ${NEVER_REPLACES}` : '';
    return new Error(`other writers came first each time${hint}`);
  }

  async #find(): Promise<Found> {
    const stored = await this.#store.get(this.#key);
    if (stored === null) return { head: null, etag: null };
    const head = decodeHead(stored.body);
    if (head !== null) return { head: this.#withResolvedData(head), etag: stored.etag };
    const message = `${this.#key} is not a guarded object: it was copied or written directly`;
    throw new HoldfastError(ErrorCode.Conflict, { message, outcome: 'none' });
  }

  /**
   * Earlier versions stored the key `./a` as `a`, but wrote `./a.…` as its data key in the head.
   */
  #withResolvedData(head: Head): Head {
    if (head.data === null || !DOT_SEGMENT.test(head.data)) return head;
    return { ...head, data: this.#key + head.data.slice(-SUFFIX_BYTES) };
  }

  /** Returns the new marks. Throws StaleTokenError, or CONFLICT for another lock. */
  #judge(fence: Required<Fence>, head: Head | null, outcome: ErrorOutcome): Required<Marks> {
    this.#checkLock(fence, head);
    const { isAccepted, seen, marks } = judgeFence(head ?? NO_MARKS, fence.token, fence.kind);
    if (isAccepted) return marks;
    this.tally.onRefused(fence, seen);
    throw new StaleTokenError(RESOURCE, fence, seen, outcome);
  }

  #checkLock(fence: Fence, head: Head | null): void {
    if (head !== null && head.lock !== fence.lock) throw this.#otherLock(head);
  }

  #otherLock(head: Head): HoldfastError {
    return otherLock(RESOURCE, `object ${this.#key}`, head.lock);
  }

  /** Stores the data. Each attempt takes a new key, since a failed one may still arrive. */
  async #upload(fence: Fence, body: Uint8Array, contentType: string): Promise<NextHead> {
    const attempt = async (): Promise<NextHead> => {
      const nonce = newNonce();
      const data = `${this.#key}.${String(fence.token).padStart(TOKEN_DIGITS, '0')}-${nonce}`;
      try {
        const isDone = await this.#store.put(data, body, { condition: null, contentType });
        if (isDone) return { nonce, data, contentType };
        // A store may refuse even a new key (409, 404). The head must not refer to it then.
        throw new ObjectStoreError(0, `the store refused to create ${data}`);
      } catch (error) {
        if (!isPermanent(error)) await this.#clean(data);
        throw error;
      }
    };
    return withRetries(attempt).catch((error: unknown) => {
      throw failedWrite(fence, error); // no head refers to the data, so the object is unchanged
    });
  }

  /** Replaces the head with a conditional PUT. After a conflict, checks the token again. */
  async #replace(fence: Required<Fence>, first: Found, next: NextHead): Promise<void> {
    const { data = null } = next;
    let found = first;
    let cause: unknown;
    let timeouts = 0;
    let outcome: ErrorOutcome = 'none';
    let isOvertaken = false;
    for (let attempt = 0; attempt < ATTEMPTS_MAX && timeouts < TIMEOUTS_MAX; attempt += 1) {
      const seen = found.head?.token ?? 0;
      const marks = await this.#judgeOrClean(fence, found.head, data, outcome);
      // A reader that the shared mark already covers stores nothing, so readers do not contend.
      const isCovered = fence.kind === 'shared' && marks.sharedToken === found.head?.sharedToken;
      if (isCovered) return this.tally.onAccepted(fence, seen);
      if (isOvertaken && data !== null) {
        // Our head may have been stored and then replaced by a writer that deleted its data, so no
        // head may refer to that data again.
        await this.#clean(data);
        break;
      }
      const kept = found.head ?? { data: null, contentType: '' };
      const { data: keptData, contentType } = kept;
      const bytes = encodeHead({
        lock: fence.lock,
        ...marks,
        data: keptData,
        contentType,
        ...next,
      });
      try {
        const isDone = await this.#store.put(this.#key, bytes, { condition: found.etag });
        if (isDone) return await this.#onReplaced(fence, seen, found.head, next);
      } catch (error) {
        cause = error;
        if (isPermanent(error)) break;
        if (isTimeout(error)) timeouts += 1;
        // The next read shows whether the PUT was applied, unless a newer write replaced it.
        if (!(error instanceof ObjectStoreError) || error.outcome !== 'none') outcome = 'unknown';
      }
      await backOff(attempt, FIRST_PAUSE_MS);
      const { head, etag } = found;
      try {
        found = await this.#find();
      } catch (error) {
        if (cause !== undefined) suppress(error, cause);
        cause = error;
        // A gateway that repeats requests can report a failed condition for a PUT that was applied.
        outcome = 'unknown';
        break;
      }
      if (isHeadOf(found.head, next)) return await this.#onReplaced(fence, seen, head, next);
      isOvertaken = outcome === 'unknown' && found.etag !== etag;
    }
    cause ??= await this.#whyRefused();
    if (outcome === 'none') {
      await this.#clean(data);
      throw failedWrite(fence, cause);
    }
    this.tally.onUnknown(fence);
    throw unknownWrite(RESOURCE, fence, cause);
  }

  async #judgeOrClean(
    fence: Required<Fence>,
    head: Head | null,
    data: string | null,
    outcome: ErrorOutcome,
  ): Promise<Required<Marks>> {
    try {
      return this.#judge(fence, head, outcome);
    } catch (error) {
      await this.#clean(data);
      throw error;
    }
  }

  async #onReplaced(
    fence: Required<Fence>,
    seen: number,
    replaced: Head | null,
    next: NextHead,
  ): Promise<void> {
    this.tally.onAccepted(fence, seen);
    if (replaced !== null && next.data !== undefined) await this.#clean(replaced.data);
  }

  async #clean(data: string | null): Promise<void> {
    if (data === null) return;
    try {
      await this.#store.delete(data);
    } catch {
      this.cleanupErrors += 1; // the write is decided; only space is lost
    }
  }
}
brand(ObjectGuard, 'ObjectGuard');

/**
 * True when `head` is the one that was sent, or a later claim or barrier that kept its data. The
 * data key is unique to this write, so the write was applied and its data is in use.
 */
function isHeadOf(head: Head | null, { nonce, data = null }: NextHead): boolean {
  return head !== null && (head.nonce === nonce || (data !== null && head.data === data));
}

function newNonce(): string {
  return randomBytes(NONCE_BYTES).toString('hex');
}
