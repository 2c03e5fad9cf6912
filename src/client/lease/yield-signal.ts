/** The signal of one lease that aborts when a waiter asks for one of its locks. */
import { ErrorCode, HoldfastError } from '../errors.js';
import type { YieldListener, YieldRequests } from '../streams/yield-requests.js';
import { abortAtRoot } from './hold.js';

export class YieldSignal implements YieldListener {
  readonly #controller = new AbortController();

  constructor(
    private readonly requests: YieldRequests,
    private readonly names: readonly string[],
    readonly sinceRevision: number,
  ) {}

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  start(): void {
    for (const name of this.names) this.requests.listen(name, this);
  }

  stop(): void {
    for (const name of this.names) this.requests.unlisten(name, this);
  }

  onYieldRequested(name: string): void {
    this.stop();
    const message = `a waiter asks the holder of ${name} to give way`;
    const reason = new HoldfastError(ErrorCode.Cancelled, { message, details: { name } });
    abortAtRoot(this.#controller, reason);
  }
}
