/** The records of the naive machine and their deadlines (docs/reference/semantics.md). */

import type { ModelOptions, ModelOutcome, PolicyLimits } from './model-types.js';

/** A request id that is known: a result, a wait that stands, or an acknowledgement. */
export interface RequestRecord {
  /** The parameters compared; null for a cancelled id, which any parameters match. */
  readonly parameters: string | null;
  readonly notAfter: number;
  state: 'pending' | 'final' | 'acknowledged';
  /** The result when final; Queued while pending. */
  outcome: ModelOutcome;
  /** Free-form ids: the result is dead from here on. */
  deadAt: number;
}

export interface SessionRecord {
  readonly number: number;
  readonly principal: number;
  ttlMs: number;
  lastRenewal: number;
  deadline: number;
  state: 'live' | 'expired' | 'closed';
  /** Its table of results is dead from here on, once it ended. */
  deadAt: number;
  floor: number;
  /** The highest acknowledgement mark so far. */
  mark: number;
  readonly table: Map<number, RequestRecord>;
}

/** What a lease, a delay and a wait have in common. */
export interface Claim {
  readonly names: readonly string[];
  readonly principal: number;
  options: ModelOptions;
}

export interface LeaseRecord extends Claim {
  /** Its first token, which an upgrade does not change. */
  readonly id: number;
  token: number;
  readonly session: SessionRecord | null;
  readonly granted: number;
  ttlMs: number;
  floor: number;
  ownRenewal: number;
  /** Absent is not empty. */
  metadata: string | undefined;
  readonly metadataOrder?: number;
}

/** An ended lease that still keeps its locks. */
export interface DelayRecord extends Claim {
  readonly token: number;
  readonly granted: number;
  readonly until: number;
  readonly metadata: string | undefined;
}

export interface WaitRecord extends Claim {
  readonly place: number;
  /** null: an implicit session keeps it, by keep-alives. */
  readonly session: SessionRecord | null;
  readonly queued: number;
  readonly waitMs: number;
  readonly ttlMs: number;
  readonly metadata: string | undefined;
  readonly request: RequestRecord;
  /** When the implicit session lapses. */
  lapse: number;
}

export interface EndedLease {
  readonly id: number;
  readonly principal: number;
  /** LeaseEnd. */
  readonly how: number;
  readonly revision: number;
}

/** No new acquires of a name, or of every name that begins with it. */
export interface DisabledRule {
  readonly name: string;
  readonly isPrefix: boolean;
  /** Since when. */
  readonly revision: number;
}

export interface LockRecord {
  readonly name: string;
  lastRevision: number;
  /** It got its waiters in a grace period, and has not been released. */
  isReserved: boolean;
}

export interface Policy extends PolicyLimits {
  readonly prefix: string;
  readonly revision: number;
}

/** When the maximum hold of a lease is over. */
export function holdEnd({ granted, options }: LeaseRecord): number {
  return options.holdMsMax ? granted + options.holdMsMax : Number.POSITIVE_INFINITY;
}

/** Deadline of a lease in cluster time. */
export function leaseDeadline(lease: LeaseRecord): number {
  const renewed = Math.max(lease.granted, lease.ownRenewal, lease.session?.lastRenewal ?? 0);
  const own = Math.min(holdEnd(lease), Math.max(lease.floor, renewed + lease.ttlMs));
  return lease.session === null ? own : Math.min(lease.session.deadline, own);
}

/** When the session, or the implicit one, no longer carries the wait. */
export function waitCarriedUntil(wait: WaitRecord): number {
  return wait.session === null ? wait.lapse : wait.session.deadline;
}

/** Deadline of a wait in cluster time. */
export function waitDeadline(wait: WaitRecord): number {
  return Math.min(wait.queued + wait.waitMs, waitCarriedUntil(wait));
}

/** True when the wait's own time is what ends it, also on a tie. */
export function isTimedOut(wait: WaitRecord): boolean {
  return wait.queued + wait.waitMs <= waitCarriedUntil(wait);
}

export interface Principal {
  readonly number: number;
  tenant: string;
  roles: string[];
  tokens: { readonly hash: string; readonly expiresAt: number }[];
  /** Absent for any. */
  login?: string | undefined;
}

export interface AccessState {
  isEnabled: boolean;
  anonymousRole: string;
  isTlsRequired: boolean;
  /** 0 for the default. */
  sessionResultsMax: number;
  /** The number of the newest principal; 1 is the built-in one. */
  lastNumber: number;
  readonly principals: Map<string, Principal>;
  /** The names of removed principals, by their numbers. */
  readonly former: Map<string, string>;
  /** By role, the verbs of each prefix. */
  readonly roles: Map<string, Map<string, string[]>>;
  /** By `scope:subject`. */
  readonly quotas: Map<string, Record<string, number>>;
  /** By name, an issuer's four fields on four lines. */
  readonly issuers: Map<string, string>;
  /** The principal of each match. */
  readonly bindings: Map<string, string>;
  readonly uses: Map<string, number>;
  isEncryptionRequired: boolean;
  isSeenEncrypted: boolean;
  isPlainAllowed: boolean;
  isInitialized: boolean;
}

export function emptyAccess(): AccessState {
  const switches = { isEnabled: false, anonymousRole: '', isTlsRequired: false };
  const maps = { principals: new Map(), former: new Map(), roles: new Map(), quotas: new Map() };
  const logins = { issuers: new Map(), bindings: new Map(), uses: new Map() };
  const later = {
    isEncryptionRequired: false,
    isSeenEncrypted: false,
    isPlainAllowed: false,
    isInitialized: false,
  };
  return { ...switches, sessionResultsMax: 0, lastNumber: 1, ...maps, ...logins, ...later };
}

/** Equal texts are equal states, in whichever order their maps were filled. */
export function accessText(access: AccessState): string {
  return JSON.stringify(access, (_, value: unknown) => {
    return value instanceof Map ? [...value].sort(([a], [b]) => (a < b ? -1 : 1)) : value;
  });
}
