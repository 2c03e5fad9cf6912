/** Ends the guard's waits for a silent server, which `pg` does not do by default. */
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { within } from '../deadline.js';

/** No answer came. Nothing was changed, unless the statement was COMMIT. */
export class Silence extends HoldfastError {
  constructor(
    what: string,
    private readonly waitedMs: number,
  ) {
    const message = `${what} within ${waitedMs} ms; try again, or raise waitMsMax`;
    super(ErrorCode.Overloaded, { message, outcome: 'none' });
  }

  /** The error for a change of `subject` that can safely be repeated. */
  atCommitOf(subject: string): HoldfastError {
    const message =
      `postgres did not answer COMMIT within ${this.waitedMs} ms, so ${subject} may have ` +
      'changed; repeat the call';
    return new HoldfastError(ErrorCode.UnknownOutcome, { message, retryable: true });
  }
}

/** Settles as `answer` does, or rejects with Silence after `limitMs`. */
export function answeredWithin<T>(
  limitMs: number,
  answer: Promise<T>,
  what = 'postgres did not answer',
): Promise<T> {
  return within(limitMs, answer, () => new Silence(what, limitMs));
}
