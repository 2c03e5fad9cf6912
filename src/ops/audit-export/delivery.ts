/**
 * Delivers audit events to a sink in order and at least once, across crashes of either side. The
 * checkpoint advances only after the sink or the dead-letter file has the events. An unreachable
 * sink is waited for.
 */
import type { Json } from '../../views/event-json.js';
import { addLetter } from './dead-letters.js';
import type { Delivered, Sink } from './sinks.js';

export interface DeliveryOptions {
  readonly sink: Sink;
  /** File for events that the sink refused. */
  readonly deadLetters: string;
  /** How often an event is sent before it becomes a dead letter. */
  readonly attemptsMax: number;
  readonly signal: AbortSignal;
  /** Sleeps, returning early if the signal aborts. */
  readonly pause: (ms: number) => Promise<void>;
  readonly note: (text: string) => void;
  /** Called when the counts or the sink's reachability change. */
  readonly onChange?: () => void;
}

const PAUSE_MS = 100;
const PAUSE_MS_MAX = 10_000;

export class Delivery {
  delivered = 0;
  dead = 0;
  /** Consecutive attempts that found the sink unreachable. The backoff grows with this count. */
  private failures = 0;

  constructor(private readonly options: DeliveryOptions) {}

  /** True if the last attempt could not reach the sink. */
  get isSinkAway(): boolean {
    return this.failures > 0;
  }

  /** True once the sink or the dead-letter file has every event; false if stopped first. */
  async deliver(events: readonly Json[]): Promise<boolean> {
    if (events.length === 0) return true;
    const result = await this.offer(events);
    if (result === null) return false;
    if (result === 'taken') {
      this.delivered += events.length;
      return true;
    }
    const [event] = events;
    if (event !== undefined && events.length === 1) return this.retryEvent(event, result);
    // The sink refused the batch. Bisect it to isolate the refused event.
    const middle = events.length >> 1;
    return (
      (await this.deliver(events.slice(0, middle))) && (await this.deliver(events.slice(middle)))
    );
  }

  /** Retries one event until it is accepted or becomes a dead letter. */
  private async retryEvent(event: Json, first: { refused: string }): Promise<boolean> {
    let { refused } = first;
    for (let attempt = 1; attempt < this.options.attemptsMax; attempt += 1) {
      await this.options.pause(pauseAfter(attempt));
      const result = await this.offer([event]);
      if (result === null) return false;
      if (result === 'taken') {
        this.delivered += 1;
        return true;
      }
      refused = result.refused;
    }
    addLetter(this.options.deadLetters, { reason: refused, event });
    this.dead += 1;
    this.options.onChange?.();
    const of = event['shard'] === undefined ? '' : ` of the shard ${event['shard']}`;
    this.options.note(`revision ${event['revision']}${of} was refused: ${refused}; a dead letter`);
    return true;
  }

  /** The sink's answer, after any retries; null if stopped first. */
  private async offer(events: readonly Json[]): Promise<'taken' | { refused: string } | null> {
    const { sink, signal, pause, note } = this.options;
    while (!signal.aborted) {
      const result: Delivered = await sink.deliver(events, signal);
      if (result === 'taken' || 'refused' in result) {
        this.failures = 0;
        return result;
      }
      if (signal.aborted) return null;
      this.failures += 1;
      this.options.onChange?.();
      if (this.failures === 1) note(`the sink cannot be reached: ${result.unreachable}; retrying`);
      await pause(pauseAfter(this.failures));
    }
    return null;
  }
}

function pauseAfter(failures: number): number {
  return Math.min(PAUSE_MS_MAX, PAUSE_MS * 2 ** Math.min(failures - 1, 10));
}
