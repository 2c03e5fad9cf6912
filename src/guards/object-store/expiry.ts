/** The guard's messages about a lifecycle rule that would delete a head or its data. */
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import type { ErrorOutcome } from '../../schema/errors.js';

export function expiryWeakness(key: string, rule: string): string {
  return (
    `the lifecycle rule "${rule}" expires the mark or the data of ${key}; exclude ${key} and ` +
    `${key}.* from it, or let it use only NoncurrentVersionExpiration`
  );
}

/** Throws BAD_REQUEST `store` if there is a rule. `key` is that of the guarded object. */
export function refuseExpiry(
  key: string,
  rule: string | undefined,
  outcome: ErrorOutcome = 'none',
): void {
  if (rule === undefined) return;
  const message = `s3 cannot keep a guarded object: ${expiryWeakness(key, rule)}`;
  throw new HoldfastError(ErrorCode.BadRequest, { message, outcome, details: { field: 'store' } });
}
