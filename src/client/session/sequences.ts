/**
 * A session's sequence numbers, acknowledgements and window (I6). A sequence is settled once its
 * result is final for the caller. A queued acquire is not settled, because the cluster rejects a
 * request that acknowledges a pending wait.
 */

import { assert } from '../../collections/assert.js';
import { ACKNOWLEDGED_SINGLES_MAX } from '../../limits.js';
import { SESSION_SEQUENCES_MAX } from '../bounds.js';

/**
 * What one request acknowledges: everything up to `cumulative`, and `singles` above it in any
 * order.
 */
export class Acknowledgement {
  constructor(
    readonly cumulative: number,
    readonly singles: readonly number[],
  ) {}
}

const NO_SINGLES: readonly number[] = [];

export class Sequences {
  readonly #windowMax: number;
  #last = 0;
  #cumulative = 0;
  /** Replies show that every sequence up to this one has reached the cluster. */
  #known = 0;
  /** Settled, above the cumulative ack. */
  readonly #settled = new Set<number>();
  /** Settled or seen in the queue, above #known. */
  readonly #reached = new Set<number>();
  /** Settled above the cumulative ack and not yet carried by a request. */
  readonly #unsent = new Set<number>();
  /** Sent or about to be, neither settled nor queued. */
  #open = 0;
  readonly #queued = new Set<number>();
  /** Carried by a request that is not answered yet. */
  #carried = 0;

  /** `windowMax`: sequences that may be open or unacknowledged, 1 … SESSION_SEQUENCES_MAX. */
  constructor(windowMax: number = SESSION_SEQUENCES_MAX) {
    this.#windowMax = windowMax;
  }

  /** The cumulative ack that the next request will carry. */
  get cumulative(): number {
    return this.#cumulative;
  }

  /**
   * True when the next sequence is inside the window of the cluster. The singles that its request
   * will carry do not count: only acquires carry them, so a full window could never drain.
   */
  get hasCapacity(): boolean {
    const unsent = Math.max(0, this.#unsent.size - ACKNOWLEDGED_SINGLES_MAX);
    const unacknowledged = this.#open + unsent + this.#carried;
    return this.#last + 1 <= this.#floor + this.#windowMax && unacknowledged < this.#windowMax;
  }

  get #floor(): number {
    return Math.max(this.#cumulative, this.#known);
  }

  /** Takes the next number, starting at 1. Requires hasCapacity. */
  take(): number {
    assert(this.hasCapacity, 'I6: a sequence is taken only inside the window');
    this.#last += 1;
    this.#open += 1;
    return this.#last;
  }

  /** The cluster answered that the wait of this sequence stands in the queue. */
  queued(sequence: number): void {
    assert(sequence <= this.#last, 'a sequence is taken before it is queued');
    if (this.#queued.has(sequence) || sequence <= this.#cumulative || this.#settled.has(sequence))
      return;
    this.#queued.add(sequence);
    this.#open -= 1;
    this.#reach(sequence);
  }

  /** The caller has the final result of this sequence, or will never ask for it. */
  settle(sequence: number): void {
    assert(sequence <= this.#last, 'I6: a sequence is taken before it is acknowledged');
    if (sequence <= this.#cumulative || this.#settled.has(sequence)) return;
    if (!this.#queued.delete(sequence)) this.#open -= 1;
    assert(this.#open >= 0, 'a sequence leaves the window once');
    this.#reach(sequence);
    if (sequence === this.#cumulative + 1) {
      this.#cumulative = sequence;
    } else {
      this.#settled.add(sequence);
      this.#unsent.add(sequence);
    }
    while (this.#settled.size > 0 && this.#settled.delete(this.#cumulative + 1)) {
      this.#cumulative += 1;
      this.#unsent.delete(this.#cumulative);
    }
  }

  /** The acknowledgement for the next request. Pass it to confirm() or requeue() exactly once. */
  acknowledge(): Acknowledgement {
    if (this.#unsent.size === 0) return new Acknowledgement(this.#cumulative, NO_SINGLES);
    const singles: number[] = [];
    for (const single of this.#unsent) {
      if (singles.length === ACKNOWLEDGED_SINGLES_MAX) break;
      singles.push(single);
      this.#unsent.delete(single);
    }
    this.#carried += singles.length;
    return new Acknowledgement(this.#cumulative, singles);
  }

  /** The request that carried it was applied. */
  confirm(acknowledgement: Acknowledgement): void {
    this.#carried -= acknowledgement.singles.length;
    assert(this.#carried >= 0, 'an acknowledgement is confirmed or requeued once');
  }

  /** The request that carried it may not have been applied, so its singles are sent again. */
  requeue(acknowledgement: Acknowledgement): void {
    this.#carried -= acknowledgement.singles.length;
    assert(this.#carried >= 0, 'an acknowledgement is confirmed or requeued once');
    for (const single of acknowledgement.singles) {
      if (single > this.#cumulative) this.#unsent.add(single);
    }
  }

  #reach(sequence: number): void {
    if (sequence === this.#known + 1) this.#known = sequence;
    else if (sequence > this.#known) this.#reached.add(sequence);
    while (this.#reached.size > 0 && this.#reached.delete(this.#known + 1)) this.#known += 1;
  }
}
