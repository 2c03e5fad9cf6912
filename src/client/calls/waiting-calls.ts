/**
 * The queue of calls that wait for a leader, or for capacity on the connection to it.
 *
 * Essential calls (renewals, releases, cancels) go first and are never rejected. The others are
 * first in, first out, up to WAITING_REQUESTS_MAX.
 */
import { WAITING_REQUESTS_MAX } from '../bounds.js';
import type { Call } from '../connection/call.js';
import type { HoldfastError } from '../errors.js';

export class WaitingCalls {
  #urgent: Call[] = [];
  #ordinary: Call[] = [];
  /** Elements of #ordinary before this index were already taken. */
  #head = 0;

  /** Returns false when the queue is full. */
  tryAdd(call: Call): boolean {
    if (call.spec.isEssential === true) {
      this.#urgent.push(call);
      return true;
    }
    if (this.#ordinary.length - this.#head >= WAITING_REQUESTS_MAX) this.#dropSettled();
    if (this.#ordinary.length >= WAITING_REQUESTS_MAX) return false;
    this.#ordinary.push(call);
    return true;
  }

  /** The next unsettled call. Without capacity, only an essential one. */
  take(hasCapacity: boolean): Call | undefined {
    for (let call = this.#urgent.shift(); call !== undefined; call = this.#urgent.shift()) {
      if (!call.isSettled) return call;
    }
    while (hasCapacity && this.#head < this.#ordinary.length) {
      const call = this.#ordinary[this.#head]!;
      this.#head += 1;
      if (this.#head * 2 > this.#ordinary.length) this.#compact();
      if (!call.isSettled) return call;
    }
    return undefined;
  }

  /** Empties the queue and returns the unsettled calls, in order. */
  takeAll(): Call[] {
    const calls = [...this.#urgent, ...this.#ordinary.slice(this.#head)];
    this.#urgent = [];
    this.#ordinary = [];
    this.#head = 0;
    return calls.filter((call) => !call.isSettled);
  }

  /** Records why the calls still wait, for their timeout messages. */
  explain(error: HoldfastError): void {
    for (const call of this.#urgent) call.lastError = error;
    for (let at = this.#head; at < this.#ordinary.length; at += 1) {
      this.#ordinary[at]!.lastError = error;
    }
  }

  #compact(): void {
    this.#ordinary = this.#ordinary.slice(this.#head);
    this.#head = 0;
  }

  #dropSettled(): void {
    this.#ordinary = this.#ordinary.slice(this.#head).filter((call) => !call.isSettled);
    this.#head = 0;
  }
}
