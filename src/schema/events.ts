/** All events, as watches and the audit stream show them. The numbers are on the wire for ever. */
import { numbersOf, snakeCase } from './define.js';
import { codeName } from './errors.js';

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

/** What a command did to the shard map. */
export const ShardsAction = { Layout: 1, Given: 2, Copied: 3, Attached: 4, Paused: 5 } as const;

export interface EventDeclaration {
  readonly number: number;
  readonly meaning: string;
  /** What the event has in these three. Each is 0 if it is not described. */
  readonly token?: string;
  readonly place?: string;
  readonly cause?: string;
  /** The names of the values of `cause`. Without them, it is a result code. */
  readonly causes?: Readonly<Record<string, number>>;
}

const LEASE = { token: 'the lease’s' } as const;
const END = { ...LEASE, cause: 'how it ended', causes: LeaseEnd } as const;
const WAIT = { place: 'the waiter’s' } as const;
const RULE = { place: '1 for a prefix (`is_prefix` in JSON)' } as const;

const EVENTS = {
  Granted: {
    number: 1,
    meaning: 'A lease was granted, upgraded or taken over.',
    ...LEASE,
    place: 'the waiter’s, if it waited',
  },
  Ended: { number: 2, meaning: 'A lease ended, and the lock has no other holder.', ...END },
  Queued: { number: 3, meaning: 'An acquire joined the queue.', ...WAIT },
  Left: {
    number: 4,
    meaning: 'A waiter left the queue without a grant.',
    ...WAIT,
    cause: 'the result code',
  },
  Disabled: { number: 5, meaning: 'A name or a prefix was disabled.', ...RULE },
  Enabled: { number: 6, meaning: 'A name or a prefix was enabled.', ...RULE },
  Refused: {
    number: 7,
    meaning: 'An admin command or a privileged read was rejected.',
    cause: 'the error code',
  },
  Fenced: {
    number: 8,
    meaning: 'A guard rejected a token.',
    token: 'the rejected one',
    place: 'the highest token that the resource had seen (`mark` in JSON)',
    cause: 'STALE_TOKEN',
  },
  Expelled: {
    number: 9,
    meaning: 'An operator ended a session.',
    cause: 'forced',
    causes: LeaseEnd,
  },
  Members: {
    number: 10,
    meaning: 'The membership changed.',
    place: 'the node (`node_id` in JSON)',
    cause: 'added (1), promoted (2) or removed (3)',
    causes: MembersAction,
  },
  Access: { number: 11, meaning: 'A principal, token or role, or authentication, was changed.' },
  Settings: { number: 12, meaning: 'A setting, quota or policy was changed.' },
  Read: { number: 13, meaning: 'A principal made a privileged read. The name is its prefix.' },
  Restored: { number: 16, meaning: 'A restore ended every lease, and bumped the revision.' },
  Grace: {
    number: 17,
    meaning: 'An operator shortened the grace period of a restore.',
    place: 'the ms that are left (`grace_ms_left` in JSON)',
  },
  ShareEnded: { number: 18, meaning: 'A lease ended, and others still hold the lock.', ...END },
  Downgraded: { number: 19, meaning: 'An exclusive lease became shared.', ...LEASE },
  DelayEnded: {
    number: 20,
    meaning: 'The lock delay or minimum hold of a lease is over.',
    ...END,
    cause: 'expired or forced',
  },
  YieldRequested: { number: 21, meaning: 'A waiter asks the holders to give way.', ...WAIT },
  Shards: {
    number: 22,
    meaning: 'The shard map changed. The revision may have jumped.',
    place: 'the revision of the previous event (`previous_revision` in JSON)',
    cause: 'layout (1), given (2), copied (3), attached (4) or paused (5)',
    causes: ShardsAction,
  },
  Jumped: {
    number: 23,
    meaning: 'A new leader raised the revision to the floor that the clock gives.',
    place: 'the revision of the previous event (`previous_revision` in JSON)',
  },
} as const satisfies Record<string, EventDeclaration>;

export const EventKind = numbersOf(EVENTS);
export type EventKind = (typeof EventKind)[keyof typeof EventKind];

/** Revisions skip only before these events, whose `place` is the revision of the previous one. */
export const JUMP_KINDS: readonly number[] = [EventKind.Shards, EventKind.Jumped];

type NamedEvent = EventDeclaration & { readonly name: string };

/** All events with their public names, in the order of their numbers. */
export const EVENT_TYPES: readonly NamedEvent[] = Object.entries(EVENTS).map(([key, event]) => {
  return { ...event, name: snakeCase(key) };
});

export function eventType(kind: number): NamedEvent | undefined {
  return EVENT_TYPES.find(({ number }) => number === kind);
}

function nameIn(numbers: Readonly<Record<string, number>>, number: number): string {
  const key = Object.keys(numbers).find((each) => numbers[each] === number);
  return key === undefined ? 'unknown' : snakeCase(key);
}

/** The public name of a LeaseEnd. */
export function leaseEndName(cause: number): string {
  return nameIn(LeaseEnd, cause);
}

/** The public name of an event's cause; null if it has none. */
export function causeName(kind: number, cause: number): string | null {
  const causes = eventType(kind)?.causes;
  if (causes !== undefined) return nameIn(causes, cause);
  return cause === 0 ? null : codeName(cause);
}
