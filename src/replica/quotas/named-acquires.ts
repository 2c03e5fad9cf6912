/** The acquires of one lock that are in flight, and the least room that they may leave. */
import { Mode } from '../../schema/primitives.js';
import { InFlight } from '../connections/in-flight.js';

export interface Terms {
  readonly mode: number;
  readonly permits: number;
  readonly capacity: number;
}

export class NamedAcquires extends InFlight {
  private last: Terms | undefined;
  private strictest: Terms | undefined;
  /** All acquires after the entry with this index have the terms `last`. */
  private mixedUntil = 0;

  /** Terms that leave no more room than `terms`, or those of any acquire after `settled`. */
  strictestWith(terms: Terms, settled: number): Terms {
    const other = settled < this.mixedUntil ? this.strictest : this.last;
    if (other === undefined || this.isEmpty) return terms;
    return {
      mode: other.mode === terms.mode ? terms.mode : Mode.Exclusive,
      permits: Math.max(other.permits, terms.permits),
      capacity: Math.min(other.capacity, terms.capacity),
    };
  }

  /** Call it before the acquire is added. It goes into the entry `index`. */
  noteTerms({ mode, permits, capacity }: Terms, index: number, settled: number): void {
    const { last } = this;
    if (last?.mode === mode && last.permits === permits && last.capacity === capacity) return;
    const terms = { mode, permits, capacity };
    this.strictest = this.strictestWith(terms, settled);
    this.last = terms;
    this.mixedUntil = index;
  }
}
