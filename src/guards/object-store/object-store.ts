/**
 * The interface that ObjectGuard needs from a store. The store must evaluate a write's condition
 * atomically with the write, or the guard protects nothing.
 */
import { types } from 'node:util';
import { wrongArgument } from '../arguments.js';

/** An object and its ETag. */
export interface StoredObject {
  readonly body: Uint8Array;
  /** Opaque: compared as text, and passed back unchanged as a condition. */
  readonly etag: string;
  /** The name of the lifecycle rule that will delete this object, if there is one. */
  readonly expiryRule?: string;
}

/** The ETag that the object must have, or null if the object must not exist. */
export type WriteCondition = string | null;

export interface ObjectStore {
  /** The object, or null when there is none. */
  get(key: string): Promise<StoredObject | null>;
  /**
   * Returns true if the object was written, and false if the condition failed and nothing was
   * written. Rejects when the outcome is unknown.
   */
  put(key: string, body: Uint8Array, options: PutOptions): Promise<boolean>;
  /** Also resolves if the object does not exist. */
  delete(key: string): Promise<void>;
  /** Throws BAD_REQUEST unless the store can hold this key, with `suffixBytes` more appended. */
  checkKey?(key: string, suffixBytes: number): void;
}

export interface PutOptions {
  readonly condition: WriteCondition;
  readonly contentType?: string;
  /** The store calls it before `put` resolves, if a lifecycle rule will delete the new object. */
  readonly onExpiryRule?: (rule: string) => void;
}

/** Matches a key with a path segment `.` or `..`. */
export const DOT_SEGMENT = /(^|\/)\.\.?(\/|$)/;

/** The bytes of a body; a string is encoded as UTF-8. Throws BAD_REQUEST. */
export function checkBody(body: unknown): Uint8Array {
  if (types.isUint8Array(body)) return body;
  if (typeof body === 'string') return new TextEncoder().encode(body);
  throw wrongArgument('body', body, 'a Uint8Array');
}

/** Throws BAD_REQUEST unless the value can be sent in an HTTP header. */
export function checkHeaderValue(name: string, value: unknown): string {
  if (typeof value === 'string' && /^[\t -~\u00a0-\u00ff]*$/.test(value)) return value;
  throw wrongArgument(name, value, 'a string that an HTTP header can hold');
}
