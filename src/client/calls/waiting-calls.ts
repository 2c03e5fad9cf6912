/**
 * The queue of calls that wait for a leader, or for capacity on the connection to it.
 *
 * Essential calls (renewals, releases, cancels) go first and are never rejected. The others are
 * first in, first out, up to WAITING_REQUESTS_MAX. A call leaves the queue when it settles.
 */
import { LinkedList } from '../../collections/linked-list.js';
import { WAITING_REQUESTS_MAX } from '../bounds.js';
import type { Call } from '../connection/call.js';
import type { HoldfastError } from '../errors.js';

export class WaitingCalls {
  readonly #urgent = new LinkedList<Call>();
  readonly #ordinary = new LinkedList<Call>();

  /** Returns false when the queue is full. */
  tryAdd(call: Call): boolean {
    if (call.isSettled) return true;
    const isEssential = call.spec.isEssential === true;
    if (!isEssential && this.#ordinary.size >= WAITING_REQUESTS_MAX) return false;
    call.waitIn(isEssential ? this.#urgent : this.#ordinary);
    return true;
  }

  /** The next call. Without capacity, only an essential one. */
  take(hasCapacity: boolean): Call | undefined {
    const link = this.#urgent.first ?? (hasCapacity ? this.#ordinary.first : undefined);
    link?.remove();
    return link?.value;
  }

  /** Empties the queue and returns its calls, in order. */
  takeAll(): Call[] {
    const calls: Call[] = [];
    for (let call = this.take(true); call !== undefined; call = this.take(true)) calls.push(call);
    return calls;
  }

  /** Records why the calls still wait, for their timeout messages. */
  explain(error: HoldfastError): void {
    for (const queue of [this.#urgent, this.#ordinary]) {
      for (const call of queue.toArray()) call.lastError = error;
    }
  }
}
