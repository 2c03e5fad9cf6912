/** The errors with which a `holdfast shard` command declines to go on. */
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { messageOf } from '../../collections/error-message.js';

/** The state of the shards does not allow the command. */
export function conflict(message: string): HoldfastError {
  return new HoldfastError(ErrorCode.Conflict, { message });
}

/** The same error, with `context` before its message. */
export function within(context: string, error: unknown): HoldfastError {
  const message = `${context}: ${messageOf(error)}`;
  if (!(error instanceof HoldfastError)) throw error;
  const {
    number,
    outcome,
    details: { field },
  } = error;
  return new HoldfastError(number, { message, outcome, details: field ? { field } : {} });
}
