/** The acquires of one lock that are in flight, and what they ask for together. */
import type { Command } from '../../core/locks/command.js';
import { Mode } from '../../schema/primitives.js';
import { InFlight } from '../connections/in-flight.js';

export interface Demand {
  permits: number;
  /** The least semaphore capacity that any of these acquires states. */
  capacity: number;
  /** Whether one of them is exclusive and waits, or is exclusive and only tries. */
  hasWriter: boolean;
  hasTry: boolean;
}

export const NO_DEMAND: Readonly<Demand> = {
  permits: 0,
  capacity: Number.POSITIVE_INFINITY,
  hasWriter: false,
  hasTry: false,
};

function addTo(sum: Demand, { permits, capacity, hasWriter, hasTry }: Demand): Demand {
  sum.permits += permits;
  sum.capacity = Math.min(sum.capacity, capacity);
  sum.hasWriter ||= hasWriter;
  sum.hasTry ||= hasTry;
  return sum;
}

export class NamedAcquires extends InFlight {
  /** What the acquires ask for, by the index of their entry, in ascending order. */
  private readonly demands = new Map<number, Demand>();

  addDemand(index: number, { mode, permits, capacity, waitMs }: Command): void {
    const isExclusive = mode !== Mode.Shared && mode !== Mode.Semaphore;
    const own = {
      ...NO_DEMAND,
      ...(mode === Mode.Semaphore && { permits: Math.max(1, permits), capacity }),
      hasWriter: isExclusive && waitMs > 0,
      hasTry: isExclusive && waitMs <= 0,
    };
    this.demands.set(index, addTo(own, this.demands.get(index) ?? NO_DEMAND));
  }

  override settle(settled: number): void {
    super.settle(settled);
    for (const index of this.demands.keys()) {
      if (index > settled) break;
      this.demands.delete(index);
    }
  }

  get demand(): Demand {
    return [...this.demands.values()].reduce(addTo, { ...NO_DEMAND });
  }
}
