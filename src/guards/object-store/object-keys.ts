/**
 * Reads and writes the keys of one guarded object: its head at `key`, and its data below
 * `key + '.'`. It checks no token.
 *
 * Invariant: data is stored before a head names it, and no head names it again once it is deleted.
 */
import { randomBytes } from 'node:crypto';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import type { Fence } from '../fence.js';
import { refuseExpiry } from './expiry.js';
import { decodeHead, encodeHead, type Head } from './head.js';
import {
  DOT_SEGMENT,
  type ObjectStore,
  type PutOptions,
  type WriteCondition,
} from './object-store.js';
import { withRetries } from './retry.js';
import { failedWrite, isPermanent, ObjectStoreError } from './store-error.js';

/** The head that was read, and the ETag on which replacing it is conditional. */
export interface Found {
  readonly head: Head | null;
  readonly etag: string | null;
  /** The lifecycle rule that will delete the head. */
  readonly expiryRule?: string | undefined;
}

/** The fields of the head that an access changes. Without `data`, the content is kept. */
export interface NextHead {
  readonly nonce: string;
  readonly data?: string | null;
  readonly contentType?: string;
}

/** The answer to a conditional PUT. */
export interface PutResult {
  readonly isDone: boolean;
  readonly expiryRule: string | undefined;
}

const NONCE_BYTES = 12;
const TOKEN_DIGITS = 16;
/** What a data key adds to the guarded key: a dot, the token, a dash and the nonce. */
export const SUFFIX_BYTES = 2 + TOKEN_DIGITS + 2 * NONCE_BYTES;

export function newNonce(): string {
  return randomBytes(NONCE_BYTES).toString('hex');
}

export class ObjectKeys {
  constructor(
    readonly store: ObjectStore,
    readonly key: string,
    private readonly onCleanupError: () => void,
  ) {}

  /** Reads the head. Rejects with CONFLICT if the key holds anything else. */
  async find(): Promise<Found> {
    const stored = await this.store.get(this.key);
    if (stored === null) return { head: null, etag: null };
    const { body, etag, expiryRule } = stored;
    const head = decodeHead(body);
    if (head !== null) return { head: this.#withResolvedData(head), etag, expiryRule };
    const message = `${this.key} is not a guarded object: it was copied or written directly`;
    throw new HoldfastError(ErrorCode.Conflict, { message, outcome: 'none' });
  }

  putHead(head: Head, condition: WriteCondition): Promise<PutResult> {
    return this.#put(this.key, encodeHead(head), { condition });
  }

  /** Stores the data, unless it would expire. The object is unchanged either way. */
  async upload(fence: Fence, body: Uint8Array, contentType: string): Promise<NextHead> {
    const created = this.#create(fence.token, body, contentType);
    const { nonce, data, expiryRule } = await created.catch((error: unknown) => {
      throw failedWrite(fence, error);
    });
    if (expiryRule !== undefined) await this.clean(data);
    refuseExpiry(this.key, expiryRule);
    return { nonce, data, contentType };
  }

  /** The lifecycle rule that expires the head, or else a temporary object with a data key. */
  async findExpiryRule(): Promise<string | undefined> {
    const ofHead = (await this.store.get(this.key))?.expiryRule;
    if (ofHead !== undefined) return ofHead;
    const { data, expiryRule } = await this.#create(0, Buffer.from('holdfast probe'), 'text/plain');
    await this.clean(data);
    return expiryRule;
  }

  /** Deletes an object that no head names. Never rejects, since a failure only costs space. */
  async clean(data: string | null): Promise<void> {
    if (data === null) return;
    try {
      await this.store.delete(data);
    } catch {
      this.onCleanupError();
    }
  }

  /** Stores data under a new key for each attempt, since a failed PUT may still arrive. */
  #create(
    token: number,
    body: Uint8Array,
    contentType: string,
  ): Promise<{ nonce: string; data: string; expiryRule: string | undefined }> {
    return withRetries(async () => {
      const nonce = newNonce();
      const data = `${this.key}.${String(token).padStart(TOKEN_DIGITS, '0')}-${nonce}`;
      try {
        const options = { condition: null, contentType };
        const { isDone, expiryRule } = await this.#put(data, body, options);
        if (isDone) return { nonce, data, expiryRule };
        // A store may refuse even a new key (409, 404). The head must not refer to it then.
        throw new ObjectStoreError(0, `the store refused to create ${data}`);
      } catch (error) {
        if (!isPermanent(error)) await this.clean(data);
        throw error;
      }
    });
  }

  async #put(key: string, body: Uint8Array, options: PutOptions): Promise<PutResult> {
    let expiryRule: string | undefined;
    const onExpiryRule = (rule: string): void => {
      expiryRule = rule;
    };
    const isDone = await this.store.put(key, body, { ...options, onExpiryRule });
    return { isDone, expiryRule };
  }

  /**
   * Earlier versions stored the key `./a` as `a`, but wrote `./a.…` as its data key in the head.
   */
  #withResolvedData(head: Head): Head {
    if (head.data === null || !DOT_SEGMENT.test(head.data)) return head;
    return { ...head, data: this.key + head.data.slice(-SUFFIX_BYTES) };
  }
}
