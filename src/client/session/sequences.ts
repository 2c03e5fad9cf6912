/**
 * A session's sequence numbers, acknowledgements and window (I6). A sequence is settled once its
 * result is final for the caller. A queued acquire is not settled, because the cluster rejects a
 * request that acknowledges a pending wait.
 *
 * Invariants, which the windows of Go and Java share (window-cases.txt in Go's testdata):
 * - Memory follows the window and the waits, however many sequences a wait outlasts.
 * - Acknowledgements do not depend on acquires, which may all be refused. Whenever more singles are
 *   unsent than one acquire can carry, the session sends the command `acknowledge`. So once nothing
 *   is under way, the window has room, and the next acquire acknowledges everything that is left.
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
  /** The greatest cumulative ack that the cluster has applied. */
  #confirmed = 0;
  /** Settled above the cumulative ack, and not known to be acknowledged at the cluster. */
  readonly #singles = new Set<number>();
  /** Those of #singles that no request is carrying. */
  readonly #unsent = new Set<number>();
  /** Sent or about to be, neither settled nor queued. */
  #open = 0;
  /** The queued sequences. Those up to #known have a link in #waits, which is in rising order. */
  readonly #queued = new Map<number, Link<number> | null>();
  readonly #waits = new LinkedList<number>();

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
   * will carry do not count. A cluster of 0.6.0 has no `acknowledge`, so there is always room when
   * nothing is under way.
   */
  get hasCapacity(): boolean {
    const underWay = this.#open + this.#singles.size - this.#unsent.size;
    const left = Math.max(0, this.#unsent.size - ACKNOWLEDGED_SINGLES_MAX);
    const hasRoom = underWay === 0 || underWay + left < this.#windowMax;
    return hasRoom && this.#last < this.#known + this.#windowMax;
  }

  /** True while the session must send `acknowledge`. */
  get isBacklogged(): boolean {
    return this.#unsent.size > ACKNOWLEDGED_SINGLES_MAX;
  }

  /** The cluster keeps at most this many results that are no longer needed. */
  get unacknowledged(): number {
    return this.#cumulative - this.#confirmed + this.#singles.size;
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
    if (sequence <= this.#cumulative) return;
    this.#singles.add(sequence);
    this.#unsent.add(sequence);
  }

  /** An acquire's acknowledgement, lowest singles first. Pass it to confirm() or requeue(). */
  acknowledge(singlesMax: number = ACKNOWLEDGED_SINGLES_MAX): Acknowledgement {
    if (this.#unsent.size === 0) return new Acknowledgement(this.#cumulative, NO_SINGLES);
    return this.#carryLowest(this.#unsent, singlesMax);
  }

  #carryLowest(candidates: ReadonlySet<number>, countMax: number): Acknowledgement {
    const singles = [...candidates].sort((a, b) => a - b).slice(0, countMax);
    for (const single of singles) this.#unsent.delete(single);
    return new Acknowledgement(this.#cumulative, singles);
  }

  /**
   * The acks for the command `acknowledge`: the lowest singles, even those that an acquire carries,
   * since that may yet be refused. The cluster takes no ack of a refused sequence behind a gap.
   */
  acknowledgeLowest(): Acknowledgement {
    return this.#carryLowest(this.#singles, ACKNOWLEDGED_SINGLES_MAX);
  }

  /** Records that the cluster has applied this whole acknowledgement. */
  confirm({ cumulative, singles }: Acknowledgement): void {
    if (cumulative > this.#confirmed) this.#confirmed = cumulative;
    if (this.#singles.size > 0) for (const single of singles) this.#forget(single);
  }

  /** The cluster may not have applied this acknowledgement, so its singles are sent again. */
  requeue({ singles }: Acknowledgement): void {
    for (const single of singles) if (this.#singles.has(single)) this.#unsent.add(single);
  }

  #forget(single: number): void {
    this.#singles.delete(single);
    this.#unsent.delete(single);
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
    const singles = this.#singles;
    const from = this.#cumulative;
    const to = (this.#waits.first?.value ?? this.#known + 1) - 1;
    assert(to >= from, 'I6: the cumulative ack never falls');
    this.#cumulative = to;
    if (singles.size === 0) return;
    // After a long wait the range can be huge, so walk the range or the set, whichever is smaller.
    if (to - from <= singles.size) {
      for (let sequence = from + 1; sequence <= to; sequence += 1) this.#forget(sequence);
    } else {
      for (const sequence of singles) if (sequence <= to) this.#forget(sequence);
    }
  }
}
