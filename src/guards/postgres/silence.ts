/** Ends the guard's waits for a silent server, which `pg` does not do by default. */
import { ErrorCode, HoldfastError } from '../../client/errors.js';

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
  return new Promise((resolve, reject) => {
    // The socket keeps the process alive for as long as an answer can come.
    const timer = setTimeout(() => reject(new Silence(what, limitMs)), limitMs).unref();
    Promise.resolve(answer)
      .then(resolve, reject)
      .then(() => clearTimeout(timer));
  });
}
