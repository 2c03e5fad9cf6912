/** The events of the entry that is being applied. schema/events.ts describes each kind. */
import type { EventOptions } from '../../schema/rows/lease-options.js';

/** One committed event. Reused by its batch: copy what outlives the entry. */
export class LockEvent {
  kind = 0;
  revision = 0;
  /** Token of the lease concerned, or the one refused (Fenced); else 0. */
  token = 0;
  /** Queued, Left and a grant to a waiter: the place in the queue. See also the kinds; else 0. */
  place = 0;
  /** Ended: LeaseEnd. Left: the OutcomeCode of the wait's final result. Refused: it. Else 0. */
  cause = 0;
  principal = 0;
  /** Byte-store handle of the name, valid until the next entry begins; 0: of no lock. */
  name = 0;
  /** Position in the entry of the command that caused it; -1 for the sweep. */
  position = -1;
  /** For a lease that ended other than by release: its deadline. Used only for metrics. */
  deadline = 0;
  /** Null unless the event's lease or wait has options. */
  options: EventOptions | null = null;
}

/** Records kept for the next entry after one that had very many. */
const EVENTS_KEPT = 8_192;

/** The events of one entry, in revision order. */
export class EventBatch {
  private readonly items: LockEvent[] = [];
  count = 0;
  /** Position of the command that is being applied; -1 before the first. */
  position = -1;

  clear(): void {
    this.count = 0;
    this.position = -1;
    if (this.items.length > EVENTS_KEPT) this.items.length = EVENTS_KEPT;
  }

  /** Discards the events read so far, so that their records are reused. */
  drop(): void {
    this.count = 0;
  }

  /** The next record to fill. */
  add(): LockEvent {
    if (this.count === this.items.length) this.items.push(new LockEvent());
    const event = this.items[this.count] as LockEvent;
    this.count += 1;
    event.position = this.position;
    event.options = null;
    return event;
  }

  at(position: number): LockEvent {
    return this.items[position] as LockEvent;
  }
}
