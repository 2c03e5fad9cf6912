/**
 * One fenced replacement of a head, repeated until it is applied, refused or given up.
 *
 * Invariants:
 * 1. Each PUT is conditional on the head against which the token was last checked.
 * 2. Uploaded data is deleted only if no head names it, and no PUT that is under way still can.
 * 3. A write is sent on top of a new head only if that head cannot descend from this same write.
 */
import { suppress } from '../../client/errors.js';
import type { ErrorOutcome } from '../../schema/errors.js';
import type { Fence, Marks } from '../fence.js';
import { unknownWrite } from '../stale-token.js';
import type { Tally } from '../tally.js';
import { type Head, tagOf, writesAfter, writesOf } from './head.js';
import type { Found, NextHead, ObjectKeys } from './object-keys.js';
import { whyRefused } from './probe.js';
import { backOff, HEAD_ATTEMPTS_MAX, HEAD_PAUSE_MS } from './retry.js';
import { failedWrite, isPermanent, isTimeout, ObjectStoreError } from './store-error.js';

/** How many attempts to replace the head may time out. */
const TIMEOUTS_MAX = 3;

export interface UpdateContext {
  readonly keys: ObjectKeys;
  readonly tally: Tally;
  /** Returns the new marks, or throws the refusal. `outcome` is that of the earlier attempts. */
  judge(found: Found, outcome: ErrorOutcome): Required<Marks>;
}

/** An update that has taken effect, or that a reader did not need. */
export interface Updated {
  /** The head that the update has replaced. */
  readonly former: Head | null;
  /** The lifecycle rule that will delete the new head. */
  readonly expiryRule?: string | undefined;
}

export class HeadUpdate {
  readonly #data: string | null;
  /** The tag that identifies this write in later heads; null for a read. */
  readonly #tag: string | null;
  #outcome: ErrorOutcome = 'none';
  #cause: unknown;
  #timeouts = 0;
  /** The ETag on which the last PUT was conditional. */
  #awaitedEtag: string | null = null;

  constructor(
    private readonly context: UpdateContext,
    private readonly fence: Required<Fence>,
    private readonly next: NextHead,
  ) {
    this.#data = next.data ?? null;
    this.#tag = next.data === undefined ? null : tagOf(next.data ?? next.nonce);
  }

  /** @param first the head as it was last read. */
  async run(first: Found): Promise<Updated> {
    let found = first;
    let isOvertaken = false;
    for (let attempt = 0; attempt < HEAD_ATTEMPTS_MAX; attempt += 1) {
      const { head: former, etag } = found;
      const marks = await this.#judgeOrClean(found);
      // A reader that the shared mark already covers stores nothing, so readers do not contend.
      const isCovered = this.fence.kind === 'shared' && marks.sharedToken === former?.sharedToken;
      if (isCovered) return { former };
      if (isOvertaken && this.#tag !== null) {
        // Our head may have been stored and then replaced by a writer that deleted its data, so no
        // head may refer to that data again.
        await this.context.keys.clean(this.#data);
        break;
      }
      const updated = await this.#put(found, marks);
      if (updated !== null) return updated;
      await backOff(attempt, HEAD_PAUSE_MS);
      const again = await this.#findAgain();
      if (again === null) break;
      const isApplied = isHeadOf(again.head, this.next) || this.#wasRepeated(former, again.head);
      if (isApplied) return { former, expiryRule: again.expiryRule };
      // Give up only after that read: a gateway may have applied the PUT and failed on its retry.
      if (isPermanent(this.#cause) || this.#timeouts >= TIMEOUTS_MAX) break;
      isOvertaken = this.#outcome === 'unknown' && again.etag !== etag;
      found = again;
    }
    throw await this.#giveUp();
  }

  /**
   * A gateway that repeats a PUT reports a failed condition although the first was applied. If the
   * later head does not show whether that happened, the outcome becomes unknown.
   */
  #wasRepeated(former: Head | null, later: Head | null): boolean {
    if (this.#tag === null || this.#outcome !== 'none') return false;
    if (later === null || later.token < this.fence.token) return false;
    const writes = writesOf(later);
    if (writes.includes(this.#tag)) return true;
    if (!writes.includes(writesOf(former)[0] as string)) this.#outcome = 'unknown';
    return false;
  }

  async #judgeOrClean(found: Found): Promise<Required<Marks>> {
    try {
      return this.context.judge(found, this.#outcome);
    } catch (error) {
      // Keep the data while an unanswered PUT can still apply, which needs an unchanged ETag.
      if (this.#outcome === 'none' || found.etag !== this.#awaitedEtag) {
        await this.context.keys.clean(this.#data);
      }
      throw error;
    }
  }

  /** Sends the new head. Returns null if the condition or the request failed. */
  async #put({ head: former, etag }: Found, marks: Required<Marks>): Promise<Updated | null> {
    const { data, contentType } = former ?? { data: null, contentType: '' };
    const writes = this.#tag === null ? writesOf(former) : writesAfter(former, this.#tag);
    const head = { lock: this.fence.lock, ...marks, data, contentType, writes, ...this.next };
    this.#awaitedEtag = etag;
    try {
      const { isDone, expiryRule } = await this.context.keys.putHead(head, etag);
      if (isDone) return { former, expiryRule };
    } catch (error) {
      this.#cause = error;
      if (isTimeout(error)) this.#timeouts += 1;
      // The next read shows whether the PUT was applied, unless a newer write replaced it.
      const isHarmless = error instanceof ObjectStoreError && error.outcome === 'none';
      if (!isHarmless && !isPermanent(error)) this.#outcome = 'unknown';
    }
    return null;
  }

  /** Null if the head cannot be read. */
  async #findAgain(): Promise<Found | null> {
    try {
      return await this.context.keys.find();
    } catch (error) {
      if (this.#cause !== undefined) suppress(error, this.#cause);
      this.#cause = error;
      // A gateway that repeats requests can report a failed condition for a PUT that was applied.
      this.#outcome = 'unknown';
      return null;
    }
  }

  async #giveUp(): Promise<Error> {
    const { keys, tally } = this.context;
    const cause = this.#cause ?? (await whyRefused(keys.store));
    if (this.#outcome === 'none') {
      await keys.clean(this.#data);
      return failedWrite(this.fence, cause);
    }
    tally.onUnknown(this.fence);
    return unknownWrite(tally.resource, this.fence, cause);
  }
}

/**
 * True when `head` is the one that was sent, or a later read or barrier that kept its data. The
 * data key is unique to this write, so the write was applied and its data is in use.
 */
function isHeadOf(head: Head | null, { nonce, data = null }: NextHead): boolean {
  return head !== null && (head.nonce === nonce || (data !== null && head.data === data));
}
