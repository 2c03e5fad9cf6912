/**
 * Fencing for object stores with conditional writes.
 *
 * A write stores immutable data under a new key, then replaces the head on the condition that it is
 * still the one whose token was checked. The store therefore also refuses a write that was delayed
 * in the network.
 *
 * Invariant: no access under a fence succeeds if a reply to it says that the head or the data will
 * expire, or if the head has lost a mark that this guard stored for that fence.
 */

import { brand } from '../../client/brand.js';
import { badRequest, ErrorCode, HoldfastError } from '../../client/errors.js';
import { checkName } from '../../client/options.js';
import type { ErrorOutcome } from '../../schema/errors.js';
import { AcceptedTokens, lostMark } from '../accepted-tokens.js';
import { checkBoolean, checkMethods, checkObject, checkString } from '../arguments.js';
import {
  checkFence,
  checkMayWrite,
  checkToken,
  type Fence,
  highestMark,
  judgeFence,
  type Mark,
  type Marks,
  markOf,
  marksAfterBarrier,
} from '../fence.js';
import type { Guard } from '../guard.js';
import { otherLock, StaleTokenError, unknownWrite } from '../stale-token.js';
import { type GuardObserver, Tally } from '../tally.js';
import { expiryWeakness, refuseExpiry } from './expiry.js';
import { type Head, writesOf } from './head.js';
import { HeadUpdate } from './head-update.js';
import { type Found, type NextHead, newNonce, ObjectKeys, SUFFIX_BYTES } from './object-keys.js';
import { checkBody, checkHeaderValue, type ObjectStore } from './object-store.js';
import { probeOnce, whyRefused } from './probe.js';
import { backOff, HEAD_ATTEMPTS_MAX, HEAD_PAUSE_MS, withRetries } from './retry.js';
import { failedWrite } from './store-error.js';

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

const RESOURCE = 's3';
const NO_MARKS: Marks = { token: 0 };
const TYPE_DEFAULT = 'application/octet-stream';

export class ObjectGuard implements Guard {
  readonly tally: Tally;
  /** Failed deletions of unreferenced data. Leftover data only costs space. */
  cleanupErrors = 0;
  readonly #keys: ObjectKeys;
  readonly #probesFirst: boolean;
  readonly #accepted = new AcceptedTokens();

  /**
   * @param key of the guarded object: at most 982 bytes, without a segment `.` or `..`. Nothing
   *   else may write it or keys that begin `key + '.'`.
   */
  constructor(store: ObjectStore, key: string, options: ObjectGuardOptions = {}) {
    checkMethods('store', store, ['get', 'put', 'delete']);
    checkObject('options', options);
    if (checkString('key', key) === '') throw badRequest('key', 'key is empty');
    store.checkKey?.(key, SUFFIX_BYTES);
    this.#probesFirst = checkBoolean('probe', options.probe ?? true);
    this.#keys = new ObjectKeys(store, key, () => {
      this.cleanupErrors += 1;
    });
    this.tally = new Tally(RESOURCE, options.observer);
  }

  /**
   * Replaces the object. Rejects with:
   * - StaleTokenError: the object is unchanged.
   * - CONFLICT: another lock guards the object, or the store has lost this fence's mark.
   * - UNKNOWN_OUTCOME or OVERLOADED: the store gave no definite answer. Retrying is safe.
   * - BAD_REQUEST `store`: the store ignores conditions, or a lifecycle rule expires the object.
   * - BAD_REQUEST `kind`: the fence is shared.
   * - UNAUTHENTICATED, FORBIDDEN, TOO_LARGE or BAD_REQUEST: the store refused the request. The
   *   error or its `cause` is an ObjectStoreError.
   */
  async write(fence: Fence, body: Uint8Array, contentType: string = TYPE_DEFAULT): Promise<void> {
    const checked = checkFence(fence);
    checkMayWrite(checked, 'write');
    const bytes = checkBody(body);
    checkHeaderValue('contentType', contentType);
    await this.#update(checked, () => this.#keys.upload(checked, bytes, contentType));
  }

  /**
   * Records the token and returns the object, or null if there is none. Older writers are then
   * refused, so only this holder or a newer one can replace what was read. Older readers still pass
   * a shared fence. Rejects as `write` does, and with CONFLICT if the data has been deleted.
   */
  async read(fence: Fence): Promise<GuardedObject | null> {
    if (fence === undefined) {
      const guarded = 'write read(fenceOf(lease)) to read under a lock';
      throw badRequest('fence', `read has no fence; ${guarded}, or peek() for an unguarded read`);
    }
    const checked = checkFence(fence);
    await this.#update(checked, async () => ({ nonce: newNonce() }));
    return this.#load(checked);
  }

  /** The same as `read`. */
  claim(fence: Fence): Promise<GuardedObject | null> {
    return this.read(fence);
  }

  /**
   * The current object, or null if there is none. It protects nothing, so do not base a write on
   * it. Rejects with CONFLICT if the data has been deleted.
   */
  peek(): Promise<GuardedObject | null> {
    return this.#load(null);
  }

  /** Removes the object, but keeps the head with the mark. Rejects as `write` does. */
  async remove(fence: Fence): Promise<void> {
    const checked = checkFence(fence);
    checkMayWrite(checked, 'remove');
    await this.#update(checked, async () => ({ nonce: newNonce(), data: null, contentType: '' }));
  }

  async raise(lock: string, token: number): Promise<Mark> {
    const fence = checkFence({ lock, token: checkToken(token) });
    const keys = this.#keys;
    for (let attempt = 0; attempt < HEAD_ATTEMPTS_MAX; attempt += 1) {
      const { head, etag } = await keys.find();
      this.#checkLock(lock, head);
      await this.#requireConditions(fence);
      if (head !== null && head.token >= token) break;
      const { data, contentType } = head ?? { data: null, contentType: '' };
      const marks = marksAfterBarrier(head ?? NO_MARKS, token);
      const raised = {
        lock,
        ...marks,
        nonce: newNonce(),
        data,
        contentType,
        writes: writesOf(head),
      };
      // If an unanswered PUT was applied, its retry fails the condition and the next read sees it.
      if ((await withRetries(() => keys.putHead(raised, etag))).isDone) break;
      await backOff(attempt, HEAD_PAUSE_MS);
    }
    const mark = await this.mark(lock);
    if (mark.token < token) throw unknownWrite(RESOURCE, fence, await whyRefused(keys.store));
    this.tally.onRaised(fence, mark.token);
    return mark;
  }

  async mark(lock: string): Promise<Mark> {
    checkName(lock);
    const { head } = await this.#keys.find();
    this.#checkLock(lock, head);
    return markOf(lock, head ?? NO_MARKS, null);
  }

  /**
   * Probes whether the store enforces If-None-Match and If-Match, and whether a lifecycle rule
   * expires the object, with temporary objects below `key + '.'`. Returns one sentence per
   * weakness. Rejects when the store refuses the probe.
   */
  async weaknesses(): Promise<string[]> {
    const { weaknesses } = await probeOnce(this.#keys);
    const rule = await this.#keys.findExpiryRule();
    return [...weaknesses, ...(rule === undefined ? [] : [expiryWeakness(this.#keys.key, rule)])];
  }

  /** Checks the fence, and stores its mark together with the changes that `prepare` returns. */
  async #update(fence: Required<Fence>, prepare: () => Promise<NextHead>): Promise<void> {
    const keys = this.#keys;
    // The floor is taken first, since a concurrent call may store a mark after our head was read.
    const floor = this.#accepted.floorOf(fence);
    const judge = (found: Found, outcome: ErrorOutcome): Required<Marks> => {
      this.#checkHead(fence, floor, found, outcome);
      return this.#judge(fence, found.head, outcome);
    };
    const first = await keys.find();
    judge(first, 'none'); // A stale writer fails before its upload.
    await this.#requireConditions(fence);
    const next = await prepare();
    const update = new HeadUpdate({ keys, tally: this.tally, judge }, fence, next);
    const { former, expiryRule } = await update.run(first);
    this.#accepted.remember(fence);
    this.tally.onAccepted(fence, former?.token ?? 0);
    const isWrite = next.data !== undefined;
    if (isWrite) await keys.clean(former?.data ?? null);
    // A lifecycle rule may match the head but not the data, as by size, and so shows only now.
    refuseExpiry(keys.key, expiryRule, isWrite ? 'applied' : 'none');
  }

  /** Follows the head to its data. `fence` has just been accepted, or is null for `peek`. */
  async #load(fence: Required<Fence> | null): Promise<GuardedObject | null> {
    const { store, key } = this.#keys;
    let missing: string | null = null;
    for (let attempt = 0; attempt < HEAD_ATTEMPTS_MAX; attempt += 1) {
      const found = await this.#keys.find();
      if (fence !== null) this.#checkHead(fence, fence.token, found, 'none');
      if (found.head === null || found.head.data === null) return null;
      const { data, contentType, token } = found.head;
      // Writers replace the head before they delete data, so data missing twice is really lost.
      if (data === missing) throw lostData(key, data);
      const stored = await store.get(data);
      if (fence !== null) refuseExpiry(key, stored?.expiryRule);
      if (stored !== null) return { body: stored.body, contentType, token };
      missing = data;
      await backOff(attempt, HEAD_PAUSE_MS);
    }
    const message = `${key} was replaced ${HEAD_ATTEMPTS_MAX} times while it was read; try again`;
    throw new HoldfastError(ErrorCode.Overloaded, { message, outcome: 'none' });
  }

  async #requireConditions(fence: Fence): Promise<void> {
    if (!this.#probesFirst) return;
    const { isSafe, weaknesses } = await probeOnce(this.#keys).catch((error: unknown) => {
      throw failedWrite(fence, error);
    });
    if (isSafe) return;
    throw badRequest('store', `${RESOURCE} cannot check fencing tokens: ${weaknesses.join('; ')}`);
  }

  /** Throws unless the head belongs to the fence's lock, will stay, and has a mark >= `floor`. */
  #checkHead(fence: Fence, floor: number, found: Found, outcome: ErrorOutcome): void {
    this.#checkLock(fence.lock, found.head);
    refuseExpiry(this.#keys.key, found.expiryRule, outcome);
    const highest = highestMark(found.head ?? NO_MARKS);
    if (highest >= floor) return;
    if (outcome === 'none') throw lostMark(RESOURCE, fence, floor, highest);
    this.tally.onUnknown(fence);
    const message =
      `${RESOURCE} has lost the mark of lock ${fence.lock} during a write that may have taken ` +
      'effect; acquire the lock anew and read again';
    throw new HoldfastError(ErrorCode.Conflict, { message, outcome });
  }

  /** Returns the new marks, or throws StaleTokenError. */
  #judge(fence: Required<Fence>, head: Head | null, outcome: ErrorOutcome): Required<Marks> {
    const { isAccepted, seen, marks } = judgeFence(head ?? NO_MARKS, fence.token, fence.kind);
    if (isAccepted) return marks;
    this.tally.onRefused(fence, seen);
    throw new StaleTokenError(RESOURCE, fence, seen, outcome);
  }

  #checkLock(lock: string, head: Head | null): void {
    if (head === null || head.lock === lock) return;
    throw otherLock(RESOURCE, `object ${this.#keys.key}`, head.lock);
  }
}
brand(ObjectGuard, 'ObjectGuard');

function lostData(key: string, data: string): HoldfastError {
  const message =
    `the data of ${key} is gone, as after a lifecycle rule or a restore of the head: restore ` +
    `${data}, or under the lock replace the object with write() or empty it with remove()`;
  return new HoldfastError(ErrorCode.Conflict, { message, outcome: 'none' });
}
