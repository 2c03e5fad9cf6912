/**
 * A time limit for several steps together. It uses a plain timer, because Node 20 can collect the
 * signal of `AbortSignal.timeout` before it fires when that is combined with another signal.
 * A deadline only signals; the steps must listen to it or ask for the time that is left.
 */

export class Deadline {
  readonly #controller = new AbortController();
  readonly #timer: NodeJS.Timeout;
  readonly #endMs: number;

  /** Starts at once. Call `cancel` when the work is over. */
  constructor(readonly timeoutMs: number) {
    this.#endMs = performance.now() + timeoutMs;
    this.#timer = setTimeout(() => {
      this.#controller.abort(new Error(`timed out after ${timeoutMs} ms`));
    }, timeoutMs);
  }

  /** Aborts at the deadline. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** At least 1, since drivers take 0 for no limit. */
  get remainingMs(): number {
    return Math.max(1, Math.ceil(this.#endMs - performance.now()));
  }

  cancel(): void {
    clearTimeout(this.#timer);
  }
}

/** Settles as `work` does, or rejects with the signal's reason if that aborts first. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}

/** Settles as `answer` does, or rejects with the result of `silence` after `limitMs`. */
export function within<T>(limitMs: number, answer: Promise<T>, silence: () => Error): Promise<T> {
  return new Promise((resolve, reject) => {
    // The driver's socket keeps the process alive for as long as an answer can come.
    const timer = setTimeout(() => reject(silence()), limitMs).unref();
    Promise.resolve(answer).then(
      (value) => {
        clearTimeout(timer);
        resolve(value);
      },
      (error: unknown) => {
        clearTimeout(timer);
        reject(error);
      },
    );
  });
}
