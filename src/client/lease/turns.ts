/**
 * Orders the reentrant calls that share one lease. The cluster sees a single holder, so the calls
 * inside one handle queue here, as they would queue in the cluster outside it.
 *
 * Invariants:
 * - The running calls inside a handle need at most what that handle has: `used <= size`.
 * - A call keeps its turn until the calls inside it have ended too.
 */
import { assert } from '../../collections/assert.js';
import { type Link, LinkedList } from '../../collections/linked-list.js';
import type { KeptOptions } from './kept-options.js';

/** The size of an exclusive turn. A shared turn needs 1, so any number of readers fit. */
const WHOLE = 2 ** 30;

export class Turn {
  /** Is called when a turn that had to wait has come. It must not end a turn. */
  onCome: (() => void) | undefined;
  readonly #parent: Turn | undefined;
  /** The capacity that the calls inside this turn share. */
  readonly #size: number;
  /** How much of its parent's `#size` this turn takes. */
  readonly #need: number;
  readonly #waiting = new LinkedList<Turn>();
  #place: Link<Turn> | undefined;
  #used = 0;
  #hasEnded = false;

  /** Joins the queue of `parent`. The first handle of a lease has none. */
  constructor({ mode, permits }: KeptOptions, parent?: Turn) {
    this.#parent = parent;
    this.#size = mode === 'semaphore' ? permits : WHOLE;
    this.#need = mode === 'shared' ? 1 : Math.min(this.#size, parent ? parent.#size : WHOLE);
    if (parent === undefined) return;
    assert(!parent.#hasEnded && !parent.isWaiting, 'only a running call is entered');
    this.#place = parent.#waiting.add(this);
    parent.#admit();
  }

  get isWaiting(): boolean {
    return this.#place !== undefined;
  }

  /** The call has ended, or has given up its wait. */
  end(): void {
    assert(!this.#hasEnded, 'a turn ends once');
    this.#hasEnded = true;
    for (let turn: Turn = this; turn.#hasEnded && turn.#used === 0; ) {
      const parent = turn.#parent;
      if (parent === undefined) return;
      if (turn.#place === undefined) parent.#used -= turn.#need;
      else turn.#place.remove();
      parent.#admit();
      turn = parent;
    }
  }

  #admit(): void {
    for (let link = this.#waiting.first; link !== undefined; link = this.#waiting.first) {
      const turn = link.value;
      if (this.#used + turn.#need > this.#size) break;
      this.#used += turn.#need;
      link.remove();
      turn.#place = undefined;
      turn.onCome?.();
    }
    assert(this.#used >= 0 && this.#used <= this.#size, 'the calls inside fit into their handle');
  }
}
