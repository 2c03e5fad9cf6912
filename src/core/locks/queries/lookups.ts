/** Read-only queries of a principal's own requests and leases. */

import { CommandKind } from '../../../schema/commands.js';
import type { IdWords } from '../../../schema/rows/define.js';
import type { Command } from '../command.js';
import { leaseDeadline } from '../grants/deadlines.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { SessionState } from '../tables/session-table.js';
import { ResultState, type StoredResult } from '../tables/stored-result.js';
import { NONE } from '../tables/table.js';
import { type HolderReading, readHolder } from './lock-state.js';

/** The state of a request id. */
export type LookupState = 'done' | 'queued' | 'unknown' | 'forgotten';

/** Looks a sequence up in a session slot; `outcome` is filled when it is done or queued. */
export function lookupSequence(
  state: MachineState,
  session: number,
  sequence: number,
  outcome: Outcome,
): LookupState {
  const slot = state.results.findSequence(session, sequence);
  if (slot !== NONE) return lookupRecord(state.results.load(slot), outcome);
  return sequence <= (state.sessions.floor[session] as number) ? 'forgotten' : 'unknown';
}

/** Looks a free-form id up; a forgotten one is unknown. */
export function lookupFree(
  state: MachineState,
  principal: number,
  id: Uint8Array,
  outcome: Outcome,
): LookupState {
  const { freeResults } = state;
  const slot = freeResults.find(principal, id, 0, id.length);
  if (slot === NONE || freeResults.isOver(slot, state.now)) return 'unknown';
  return lookupRecord(freeResults.load(slot), outcome);
}

function lookupRecord(record: StoredResult, outcome: Outcome): LookupState {
  if (record.state === ResultState.Acknowledged) return 'forgotten';
  record.readAnswer(outcome);
  outcome.replay = true;
  return record.state === ResultState.Pending ? 'queued' : 'done';
}

/** The state of a lease. */
export interface LeaseReading {
  /** `overdue`: past its deadline, and no entry has ended it yet. */
  readonly state: 'held' | 'overdue' | 'ended' | 'unknown';
  /** The lock; null where only the end is remembered. */
  readonly name: Uint8Array | null;
  /** The further locks of a set. */
  readonly moreNames?: readonly Uint8Array[];
  /** Its principal while it is live; else 0. */
  readonly owner: number;
  readonly token: number;
  readonly deadline: number;
  /** Ended: how (LeaseEnd), and the revision of that event. */
  readonly cause: number;
  readonly revision: number;
}

const UNKNOWN_LEASE: LeaseReading = {
  state: 'unknown',
  name: null,
  owner: 0,
  token: 0,
  deadline: 0,
  cause: 0,
  revision: 0,
};

/** The lease with this id. A lease of another principal reads as unknown. */
export function readLease(
  state: MachineState,
  principal: number,
  id0: number,
  id1: number,
  id2: number,
  id3: number,
): LeaseReading {
  const { leases, ended, now } = state;
  const lease = leases.find(id0, id1, id2, id3);
  if (lease !== NONE && state.access.mayUse(leases.principal[lease] as number, principal)) {
    const deadline = leaseDeadline(state, lease);
    const [name = null, ...moreNames] = namesOf(state, lease);
    return {
      ...UNKNOWN_LEASE,
      state: deadline > now ? 'held' : 'overdue',
      name,
      ...(moreNames.length > 0 && { moreNames }),
      owner: leases.principal[lease] as number,
      token: leases.token[lease] as number,
      deadline,
    };
  }
  const slot = ended.find(id0, id1, id2, id3);
  if (slot === NONE || !state.access.mayUse(ended.principalOf(slot), principal))
    return UNKNOWN_LEASE;
  const [cause, revision] = [ended.causeOf(slot), ended.revisionOf(slot)];
  return { ...UNKNOWN_LEASE, state: 'ended', cause, revision };
}

/** A lease as its session's owner may see it. */
export interface OwnLease {
  readonly id: IdWords;
  readonly names: readonly Uint8Array[];
  readonly ttlMs: number;
  readonly holder: HolderReading;
}

export interface OwnLeasePage {
  readonly leases: readonly OwnLease[];
  /** The token after which the next page begins; null on the last page. */
  readonly nextToken: number | null;
  /** The leases that were passed over to find the first. */
  readonly visits: number;
}

/** The size at which a page ends, and what a lease counts beyond its names and metadata. */
const PAGE_BYTES = 128 << 10;
const LEASE_BYTES = 256;
/** The last lease of the latest page, so that the next page need not search for its start. */
const PAGE_ENDS = new WeakMap<MachineState, number>();

function namesOf({ leases, locks, store }: MachineState, lease: number): Uint8Array[] {
  return leases.locksOf(lease).map((lock) => store.copyOf(locks.name[lock] as number));
}

function firstAfter(
  state: MachineState,
  session: number,
  token: number,
): [lease: number, visits: number] {
  const { leases } = state;
  const end = PAGE_ENDS.get(state) ?? NONE;
  const isEnd = end !== NONE && leases.isLive(end) && !leases.isSetEntry(end);
  const isResumed = isEnd && leases.session[end] === session && leases.token[end] === token;
  let lease = isResumed ? end : (state.sessions.firstLease[session] as number);
  let visits = 0;
  for (; lease !== NONE && (leases.token[lease] as number) <= token; visits += 1) {
    lease = leases.nextInSession[lease] as number;
  }
  return [lease, visits];
}

/** The session's leases that are not overdue, by token, beginning after `afterToken`. */
export function listOwnLeases(
  state: MachineState,
  session: number,
  afterToken: number,
): OwnLeasePage {
  const { id0, id1, id2, id3, token, ttlMs, nextInSession } = state.leases;
  const leases: OwnLease[] = [];
  let bytes = 0;
  const [first, visits] = firstAfter(state, session, afterToken);
  for (let lease = first; lease !== NONE; lease = nextInSession[lease] as number) {
    const holder = readHolder(state, lease);
    const names = namesOf(state, lease);
    const id = [id0[lease], id1[lease], id2[lease], id3[lease]] as unknown as IdWords;
    if (holder !== null) leases.push({ id, names, ttlMs: ttlMs[lease] as number, holder });
    bytes += names.reduce((sum, name) => sum + name.length, LEASE_BYTES);
    bytes += holder?.metadata?.length ?? 0;
    if (bytes < PAGE_BYTES || nextInSession[lease] === NONE) continue;
    PAGE_ENDS.set(state, lease);
    return { leases, nextToken: token[lease] as number, visits };
  }
  return { leases, nextToken: null, visits };
}

/** Names the live lease or session that a release or a close would end. Null if there is none. */
export function idEndedBy(state: MachineState, command: Command): string | null {
  const { leases, sessions, access } = state;
  const { kind, principal } = command;
  if (kind === CommandKind.Release) {
    const id = [command.lease0, command.lease1, command.lease2, command.lease3] as const;
    const lease = leases.find(...id);
    const isOwn = lease !== NONE && access.mayUse(leases.principal[lease] as number, principal);
    return isOwn ? `lease ${id}` : null;
  }
  if (kind !== CommandKind.SessionClose) return null;
  const id = [command.session0, command.session1, command.session2, command.session3] as const;
  const session = sessions.find(...id);
  if (session === NONE || sessions.state[session] !== SessionState.Live) return null;
  return access.mayUse(sessions.principal[session] as number, principal) ? `session ${id}` : null;
}
