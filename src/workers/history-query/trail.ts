/** Remembers when the claims began that a replay meets on its way to the range of a query. */
import { EventKind } from '../../schema/events.js';
import { SpanKind } from '../../schema/rows/span-rows.js';
import { keyOf, type Moment, type Span } from './span-tracker.js';
import type { Replay } from './timed-log.js';

interface Step {
  readonly revision: number;
  readonly moment: Moment;
}

export class Trail {
  /** The revision that each entry has reached, and when. */
  private readonly steps: Step[] = [];
  /** The revisions of the downgrades, because a lease keeps the revision of its grant. */
  private readonly downgrades = new Map<string, number>();

  /** Notes the entry that was applied last. */
  note({ machine, last }: Replay): void {
    const { events } = machine;
    if (events.count > 0) this.steps.push({ revision: machine.revision, moment: last });
    for (let at = 0; at < events.count; at += 1) {
      const event = events.at(at);
      if (event.kind !== EventKind.Downgraded) continue;
      const key = keyOf(SpanKind.Hold, event.token, machine.eventName(event));
      this.downgrades.set(key, event.revision);
    }
  }

  /** False if the span began before the replay, whose base has `baseRevision`. */
  setStart(span: Span, baseRevision: number): boolean {
    const key = keyOf(span.kind as SpanKind, span.token, span.name);
    span.revision = this.downgrades.get(key) ?? span.revision;
    if (span.revision <= baseRevision) return false;
    let [low, high] = [0, this.steps.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.steps[middle] as Step).revision < span.revision) low = middle + 1;
      else high = middle;
    }
    ({ atMs: span.startMs, isEstimated: span.isEstimated } = (this.steps[low] as Step).moment);
    return true;
  }

  clear(): void {
    this.steps.length = 0;
    this.downgrades.clear();
  }
}
