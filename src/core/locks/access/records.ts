/**
 * The records of the access state, and their bounds. A record is stored as JSON text whose
 * characters are bytes, so property names and their order are on disk and must never change.
 */
import type { Verb } from '../../../schema/verbs.js';
import type { SyncRecords } from '../sync/records.js';

/** Replicated behaviour: changing one of these needs a new feature level (I11). */
export const ACCESS_RECORDS_MAX = 16_384;
export const ACCESS_BYTES_MAX = 4 << 20;
export const RECORD_BYTES_MAX = 12_288;
export const POLICIES_MAX = 256;
export const ISSUERS_MAX = 32;
export const TOKENS_PER_PRINCIPAL_MAX = 16;
export const ROLES_PER_PRINCIPAL_MAX = 16;
/** Names of removed principals that are kept for the audit stream. */
export const FORMER_NAMES_MAX = 1_024;
/** Hexadecimal digits of a token's hash that are its public id. */
export const TOKEN_ID_DIGITS = 16;

export interface TokenRecord {
  /** SHA-256, in hexadecimal. */
  readonly hash: string;
  /** Wall clock in ms since 1970; 0 for never. */
  readonly expiresAt: number;
}

export const LOGINS = ['certificate', 'token'] as const;

export interface PrincipalRecord {
  /** From 2 up, never reused, so a new principal of the same name owns nothing. */
  readonly number: number;
  /** '' for none. */
  readonly tenant: string;
  readonly roles: readonly string[];
  readonly tokens: readonly TokenRecord[];
  /**
   * The only kind of credential that it may log in with; absent for any. It is `none` after two
   * shards have each taken away one kind.
   */
  readonly login?: (typeof LOGINS)[number] | 'none';
}

/** An issuer of JSON Web Tokens. One of `jwksUrl` and `jwks` is ''. */
export interface IssuerRecord {
  readonly issuer: string;
  readonly audience: string;
  readonly jwksUrl: string;
  readonly jwks: string;
}

export interface BindingRecord {
  readonly principal: string;
  /** The name of an issuer. It and `claim` are '' for a URI name of a certificate. */
  readonly issuer: string;
  /** Several claims are packed into this and `value`, by packConditions. */
  readonly claim: string;
  readonly value: string;
  readonly byPrefix: boolean;
}

/** A binding is named by what it matches, so that one match leads to one principal. */
export function bindingName(binding: Omit<BindingRecord, 'principal'>): string {
  const { issuer, claim, value, byPrefix } = binding;
  return `${issuer}:${claim.length}:${claim}${byPrefix ? '^' : '='}${value}`;
}

export interface Rule {
  /** One character for each byte. */
  readonly prefix: string;
  readonly verbs: readonly Verb[];
}

export interface RoleRecord {
  readonly rules: readonly Rule[];
}

export const QUOTA_LIMITS = [
  'rate',
  'leases',
  'waits',
  'sessions',
  'watches',
  'results',
  'connections',
] as const;
export type QuotaLimit = (typeof QUOTA_LIMITS)[number];
/** Its name is `scope:subject`. */
export type QuotaRecord = { readonly [Limit in QuotaLimit]?: number };

/** The limits that each scope can have. */
export const QUOTA_SCOPES = {
  principal: QUOTA_LIMITS,
  tenant: QUOTA_LIMITS,
  address: ['rate', 'watches', 'connections'],
  lock: ['rate', 'waits'],
} as const satisfies Record<string, readonly QuotaLimit[]>;
export type QuotaScope = keyof typeof QUOTA_SCOPES;

/** Its name is the prefix. An absent property sets no limit. */
export interface PolicyRecord {
  /** The revision of the change. */
  readonly revision: number;
  readonly ttlMsDefault?: number;
  readonly ttlMsMin?: number;
  readonly ttlMsMax?: number;
  readonly holdMsMax?: number;
  readonly waitMsMax?: number;
  readonly waitersMax?: number;
  readonly lockDelayMsMax?: number;
  readonly holdMsMinMax?: number;
  readonly fencing?: string;
}
export const POLICY_LIMITS = [
  'ttlMsDefault',
  'ttlMsMin',
  'ttlMsMax',
  'holdMsMax',
  'waitMsMax',
  'waitersMax',
  'lockDelayMsMax',
  'holdMsMinMax',
] as const;

/** The switches and counters. There is one record, whose name is ''. */
export interface ClusterRecord {
  readonly isAuthEnabled: boolean;
  /** '' for none. */
  readonly anonymousRole: string;
  readonly isTlsRequired: boolean;
  /** 0 for the default. */
  readonly sessionResultsMax: number;
  readonly lastPrincipal: number;
}

export const Switch = {
  /** The setting `encryption` is `required`. */
  Encryption: 'encryption',
  /** A leader has seen a master key at every member. It excludes Encryption and PlainAllowed. */
  SeenEncrypted: 'seen-encrypted',
  /** An operator has set `encryption=optional`, and has not set `required` since. */
  PlainAllowed: 'plain-allowed',
  /** `init --auth` has created the first administrator. */
  Initialized: 'initialized',
  /** Its value is a RestoreRecord. */
  Restored: 'restored',
} as const;

export interface RestoreRecord {
  /** The cluster that the restore has created. */
  readonly clusterId: string;
  /** The ids of the clusters that it replaces, newest first. Empty if it was restored as a copy. */
  readonly replaces: readonly string[];
  /** When the restored state was saved, in seconds since 1970. */
  readonly savedAt: number;
  /** How long after the restore the leases in the backup could still be in use. */
  readonly estimateMs: number;
  /** The whole grace period. */
  readonly graceMs: number;
  /** The revision right after the restore. */
  readonly revision: number;
  /** The cluster time of the restore, or of the last logged call of an old node. */
  readonly at: number;
}

export interface AccessRecords extends SyncRecords {
  readonly cluster: ClusterRecord;
  readonly principal: PrincipalRecord;
  /** A removed principal, by its number. */
  readonly former: { readonly name: string };
  readonly role: RoleRecord;
  readonly quota: QuotaRecord;
  readonly policy: PolicyRecord;
  readonly issuer: IssuerRecord;
  readonly binding: BindingRecord;
  /** By a token's id: the wall-clock time in ms at which it was last presented. */
  readonly use: number;
  /** A Switch that is on. */
  readonly switch: true | RestoreRecord;
}
export type RecordKind = keyof AccessRecords;
