/** All events, as watches and the audit stream show them. The numbers are on the wire for ever. */
import { type FieldRow, needed, numbersOf, optional, snakeCase } from './define.js';

/** How a lease ended. Unknown: it never existed, or ended too long ago. */
export const LeaseEnd = {
  Unknown: 0,
  Released: 1,
  Expired: 2,
  SessionExpired: 3,
  SessionClosed: 4,
  Forced: 5,
  TakenOver: 6,
  /** The state was restored from a time when the lease was held. */
  Restored: 7,
  MaxHold: 8,
} as const;
export type LeaseEnd = (typeof LeaseEnd)[keyof typeof LeaseEnd];

/** What a membership change did to a node. */
export const MembersAction = { Added: 1, Promoted: 2, Removed: 3 } as const;
export type MembersAction = (typeof MembersAction)[keyof typeof MembersAction];

export interface EventDeclaration {
  readonly number: number;
  readonly meaning: string;
  /** The names of the values of `cause`. Without them, `cause` is a result code or 0. */
  readonly causes?: Readonly<Record<string, number>>;
  /** What `place` holds if it is not a place in the queue. JSON has it under this name too. */
  readonly place?: FieldRow;
}

const IS_PREFIX = needed('is_prefix', 'bool', 'true when the name is a prefix');

const EVENTS = {
  Granted: { number: 1, meaning: 'A lease was granted, upgraded or taken over.' },
  Ended: {
    number: 2,
    meaning: 'A lease ended, and the lock has no other holder.',
    causes: LeaseEnd,
  },
  Queued: { number: 3, meaning: 'An acquire joined the queue.' },
  Left: { number: 4, meaning: 'A waiter left the queue without a grant.' },
  Disabled: { number: 5, meaning: 'A name or a prefix was disabled.', place: IS_PREFIX },
  Enabled: { number: 6, meaning: 'A name or a prefix was enabled.', place: IS_PREFIX },
  Refused: { number: 7, meaning: 'An admin command was rejected.' },
  Fenced: {
    number: 8,
    meaning: 'A guard rejected the token.',
    place: needed('mark', 'uint', 'the highest token that the resource had seen'),
  },
  Expelled: { number: 9, meaning: 'An operator ended a session.', causes: LeaseEnd },
  Members: {
    number: 10,
    meaning: 'The membership changed.',
    causes: MembersAction,
    place: needed('node_id', 'uint', 'the node that was added, promoted or removed'),
  },
  Access: { number: 11, meaning: 'A principal, token or role, or authentication, was changed.' },
  Settings: { number: 12, meaning: 'A setting, quota or policy was changed.' },
  Read: { number: 13, meaning: 'A principal made a privileged read.' },
  Restored: { number: 16, meaning: 'The state was restored, and the revision was bumped.' },
  Grace: {
    number: 17,
    meaning: 'An operator shortened the grace period of a restore.',
    place: needed('grace_ms_left', 'uint', 'what was left of it afterwards'),
  },
  ShareEnded: {
    number: 18,
    meaning: 'A lease ended, and others still hold the lock.',
    causes: LeaseEnd,
  },
  Downgraded: { number: 19, meaning: 'An exclusive lease became shared.' },
  DelayEnded: {
    number: 20,
    meaning: 'The lock delay or minimum hold of an ended lease is over.',
    causes: LeaseEnd,
  },
  YieldRequested: { number: 21, meaning: 'A waiter asks the holders to give way.' },
} as const satisfies Record<string, EventDeclaration>;

export const EventKind = numbersOf(EVENTS);
export type EventKind = (typeof EventKind)[keyof typeof EventKind];

/** All events with their public names, in the order of their numbers. */
export const EVENT_ROWS: readonly (EventDeclaration & { readonly name: string })[] = Object.entries(
  EVENTS,
).map(([key, event]) => ({ ...event, name: snakeCase(key) }));

/** The elements of an event row. */
export const EVENT_FIELDS = [
  needed('revision', 'uint', 'the revision of the event'),
  needed('kind', 'uint', 'the number of the event'),
  needed('name', 'text', 'the lock; empty when the event has none'),
  needed('token', 'uint', 'the fencing token concerned, or 0'),
  needed('place', 'uint', 'the revision at which the waiter was queued, or 0'),
  needed('cause', 'uint', 'why it happened, or 0'),
  needed('principal', 'uint', 'the owner of the lease or the wait'),
  needed('cluster_time', 'uint', 'cluster time of the entry, ms'),
  optional('options', 'map', 'absent for a plain exclusive lease or wait'),
] as const;
