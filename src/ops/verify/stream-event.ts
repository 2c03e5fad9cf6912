/** An event of a lock as the model of the stream reads it, and the rules that it can violate. */
import type { Json } from '../../views/event-json.js';

/** The rules that an event can violate. */
export const StreamRule = {
  /** Every revision appears once and in order, with a known event type. */
  Order: 0,
  /** Tokens increase, and each is the revision of its grant’s first event. */
  Tokens: 1,
  /** A grant fits the lock's holders and delays, and a set is granted and ended whole. */
  Holders: 2,
  /** Waiters are granted in queue order. */
  Queues: 3,
  /** A disabled lock accepts no new acquires. */
  Disabled: 4,
} as const;
export type StreamRule = (typeof StreamRule)[keyof typeof StreamRule];

/** Receives each violation. */
export interface StreamFaults {
  add(rule: StreamRule, revision: number, name: string, found: string): void;
}

/** A number is 0 where the event has none. */
export interface LockEvent {
  readonly type: string;
  readonly revision: number;
  readonly name: string;
  readonly token: number;
  readonly place: number;
  readonly cause: unknown;
  readonly timeMs: number;
  readonly mode: string;
  readonly permits: number;
  readonly capacity: number;
  /** 1 unless it concerns a set. */
  readonly setSize: number;
  readonly lockDelayMs: number;
  readonly holdMsMin: number;
  readonly previousToken: number;
  readonly unavailableUntil: number;
}

export function lockEventOf(event: Json): LockEvent {
  const count = (name: string): number => Number(event[name] ?? 0);
  return {
    type: String(event['type']),
    revision: count('revision'),
    name: String(event['name']),
    token: count('fencing_token'),
    place: count('place'),
    cause: event['cause'],
    timeMs: count('cluster_time'),
    mode: String(event['mode'] ?? 'exclusive'),
    permits: count('permits'),
    capacity: count('capacity'),
    setSize: count('set_size') || 1,
    lockDelayMs: count('lock_delay_ms'),
    holdMsMin: count('hold_ms_min'),
    previousToken: count('previous_token'),
    unavailableUntil: count('unavailable_until'),
  };
}

export function report(
  faults: StreamFaults,
  rule: StreamRule,
  event: LockEvent,
  found: string,
): void {
  faults.add(rule, event.revision, event.name, found);
}
