/**
 * The error of a request to an object store: what the store said, whether the request may have
 * taken effect, and whether repeating it can help.
 * A PUT that got a 5xx other than 501 may have been applied, so its outcome is unknown.
 */
import { brand } from '../../client/brand.js';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import type { ErrorOutcome } from '../../schema/errors.js';
import type { Fence } from '../fence.js';

export interface ObjectStoreErrorInit {
  readonly storeCode?: string;
  /** True for a request that cannot have changed anything: a GET, or one that was never sent. */
  readonly isHarmless?: boolean;
  readonly cause?: unknown;
}

/** The `storeCode` of a request that ran out of time. */
export const TIMED_OUT = 'TimedOut';
/** The `storeCode` when there were no credentials to sign with. */
export const NO_CREDENTIALS = 'NoCredentials';
/** S3 answers these with 400. */
const CREDENTIAL_CODES = [NO_CREDENTIALS, 'ExpiredToken', 'InvalidToken', 'TokenRefreshRequired'];
const TRANSIT_CODES = ['RequestTimeout', 'BadDigest', 'IncompleteBody'];

const NUMBERS = {
  UNAUTHENTICATED: ErrorCode.Unauthenticated,
  FORBIDDEN: ErrorCode.Forbidden,
  OVERLOADED: ErrorCode.Overloaded,
  TOO_LARGE: ErrorCode.TooLarge,
  BAD_REQUEST: ErrorCode.BadRequest,
  UNKNOWN_OUTCOME: ErrorCode.UnknownOutcome,
} as const;

function codeOf(status: number, storeCode: string): ObjectStoreError['code'] {
  if (status === 401 || CREDENTIAL_CODES.includes(storeCode)) return 'UNAUTHENTICATED';
  if (status === 403) return 'FORBIDDEN';
  if (status === 429 || status === 503) return 'OVERLOADED';
  if (status === 413 || storeCode === 'EntityTooLarge') return 'TOO_LARGE';
  if (status === 408 || TRANSIT_CODES.includes(storeCode)) return 'UNKNOWN_OUTCOME';
  return isRefusal(status) ? 'BAD_REQUEST' : 'UNKNOWN_OUTCOME';
}

/** True if the store did not execute the request. After any other 5xx it may have. */
function isRefusal(status: number): boolean {
  return (status >= 300 && status < 500) || status === 501;
}

/** A request that ended neither in success nor in a failed condition. */
export class ObjectStoreError extends Error {
  override readonly name = 'ObjectStoreError';
  /** One of the codes of HoldfastError. */
  readonly code: keyof typeof NUMBERS;
  /** The store's own code, such as `SlowDown`; '' when it gave none. */
  readonly storeCode: string;
  readonly outcome: ErrorOutcome;
  /** True when the same request may succeed later. */
  readonly retryable: boolean;

  /** @param status the HTTP status; 0 if there was no response. */
  constructor(
    readonly status: number,
    message: string,
    { storeCode = '', isHarmless = false, cause }: ObjectStoreErrorInit = {},
  ) {
    super(message, cause === undefined ? undefined : { cause });
    this.storeCode = storeCode;
    this.code = codeOf(status, storeCode);
    this.outcome = isHarmless || isRefusal(status) ? 'none' : 'unknown';
    this.retryable = this.code === 'OVERLOADED' || this.code === 'UNKNOWN_OUTCOME';
  }
}
brand(ObjectStoreError, 'ObjectStoreError');

/** True when the store refused the request and would refuse it again. */
export function isPermanent(error: unknown): error is ObjectStoreError {
  return error instanceof ObjectStoreError && !error.retryable;
}

export function isTimeout(error: unknown): boolean {
  return error instanceof ObjectStoreError && error.storeCode === TIMED_OUT;
}

/** The error of a guarded write that failed because of `cause`, and left the object as it was. */
export function failedWrite({ lock }: Fence, cause: unknown): HoldfastError {
  const why = cause instanceof Error ? cause.message : String(cause);
  const message = `s3 did not take a write under ${lock}: ${why}`;
  const number = cause instanceof ObjectStoreError ? NUMBERS[cause.code] : ErrorCode.UnknownOutcome;
  return new HoldfastError(number, { message, outcome: 'none', cause });
}
