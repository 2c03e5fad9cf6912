/**
 * A session's sequence numbers, acknowledgements and window (I6). A sequence is settled once its
 * result is final for the caller. A queued acquire is not settled, because the cluster rejects a
 * request that acknowledges a pending wait.
 *
 * Invariant: memory follows the window and the waits, however many sequences a wait outlasts.
 */

import { assert } from '../../collections/assert.js';
import { type Link, LinkedList } from '../../collections/linked-list.js';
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
  /** Settled or seen in the queue, above #known. */
  readonly #reached = new Set<number>();
  /** Settled above the cumulative ack and not yet carried by a request. */
  readonly #unsent = new Set<number>();
  /** Sent or about to be, neither settled nor queued. */
  #open = 0;
  /** The queued sequences. Those up to #known have a link in #waits, which is in rising order. */
  readonly #queued = new Map<number, Link<number> | null>();
  readonly #waits = new LinkedList<number>();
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
    if (!this.#isOpen(sequence)) return;
    this.#queued.set(sequence, null);
    this.#reach(sequence);
    this.#raiseCumulative();
  }

  /** The caller has the final result of this sequence, or will never ask for it. */
  settle(sequence: number): void {
    assert(sequence <= this.#last, 'I6: a sequence is taken before it is acknowledged');
    if (this.#isOpen(sequence)) {
      this.#reach(sequence);
    } else {
      this.#queued.get(sequence)?.remove();
      if (!this.#queued.delete(sequence)) return;
    }
    this.#raiseCumulative();
    if (sequence > this.#cumulative) this.#unsent.add(sequence);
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

  #isOpen(sequence: number): boolean {
    return sequence > this.#known && (this.#reached.size === 0 || !this.#reached.has(sequence));
  }

  /** An open sequence has been queued or settled. */
  #reach(sequence: number): void {
    this.#open -= 1;
    assert(this.#open >= 0, 'a sequence leaves the window once');
    if (sequence > this.#known + 1) {
      this.#reached.add(sequence);
      return;
    }
    do {
      this.#known += 1;
      const isWait = this.#queued.size > 0 && this.#queued.has(this.#known);
      if (isWait) this.#queued.set(this.#known, this.#waits.add(this.#known));
    } while (this.#reached.size > 0 && this.#reached.delete(this.#known + 1));
  }

  /** Raises the cumulative ack as far as the oldest wait allows, and drops the covered singles. */
  #raiseCumulative(): void {
    const unsent = this.#unsent;
    const from = this.#cumulative;
    const to = (this.#waits.first?.value ?? this.#known + 1) - 1;
    assert(to >= from, 'I6: the cumulative ack never falls');
    this.#cumulative = to;
    if (unsent.size === 0) return;
    // A long wait may end far below the newest sequence, so this walks the shorter of the two.
    if (to - from <= unsent.size) {
      for (let sequence = from + 1; sequence <= to; sequence += 1) unsent.delete(sequence);
    } else {
      for (const sequence of unsent) if (sequence <= to) unsent.delete(sequence);
    }
  }
}
