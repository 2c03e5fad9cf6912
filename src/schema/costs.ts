/**
 * What the cost of each command depends on, and what that work costs under a `rate` quota.
 * Each node charges by itself, so prices are not replicated and need no feature level.
 */
import { CommandKind } from './commands.js';

/** `perCost` of a unit cost as much as one plain request. */
export const WORK_UNITS = {
  names: { perCost: 16, meaning: 'lock names in the request' },
  events: { perCost: 16, meaning: 'events that it causes' },
  visits: { perCost: 128, meaning: 'leases and waits that it visits, as in a deadlock search' },
  rows: { perCost: 256, meaning: 'locks, leases and events that it scans or streams' },
  bytes: {
    perCost: 2_048,
    meaning: 'bytes of the names in an acquire, or of the replies to a read',
  },
} as const;

export type WorkUnit = keyof typeof WORK_UNITS;
export type Work = { readonly [Unit in WorkUnit]?: number };

const FIXED = [] as const;
const REPLY = ['bytes'] as const;
const SCAN = ['rows', 'bytes'] as const;
const CHANGE = ['events', 'visits'] as const;

/** The type requires a row for every command. */
const COSTS: Readonly<Record<keyof typeof CommandKind, readonly WorkUnit[]>> = {
  Hello: FIXED,
  Ping: FIXED,
  Members: FIXED,
  Relay: FIXED,
  SessionAttach: FIXED,
  Get: REPLY,
  List: SCAN,
  Lookup: FIXED,
  Check: FIXED,
  Status: FIXED,
  Watch: SCAN,
  Unwatch: FIXED,
  Transfer: FIXED,
  Abandon: FIXED,
  Audit: SCAN,
  Explain: SCAN,
  Member: FIXED,
  Inventory: SCAN,
  NodeReport: FIXED,
  Search: SCAN,
  SessionLeases: SCAN,
  Clients: FIXED,
  WhoAmI: FIXED,
  AuthStatus: REPLY,
  Principals: REPLY,
  Roles: REPLY,
  Quotas: REPLY,
  SettingsGet: FIXED,
  Policies: REPLY,
  Issuers: REPLY,
  Bindings: REPLY,
  ShardMap: SCAN,
  ShardStatus: FIXED,
  ShardConfig: REPLY,
  ShardSyncStatus: SCAN,
  ShardExchange: FIXED,
  Top: SCAN,
  DisabledNames: REPLY,
  History: SCAN,
  Usage: REPLY,

  SessionOpen: FIXED,
  SessionRenew: CHANGE,
  SessionClose: CHANGE,
  SessionTakeOver: CHANGE,
  Acquire: ['names', 'bytes', ...CHANGE],
  Renew: CHANGE,
  Release: CHANGE,
  Cancel: CHANGE,
  Upgrade: CHANGE,
  Downgrade: CHANGE,
  Acknowledge: CHANGE,
  KeepWaits: FIXED,

  Settings: FIXED,
  ForceRelease: CHANGE,
  Disable: FIXED,
  Enable: FIXED,
  ExpireSession: CHANGE,
  ReportRefusal: FIXED,
  ShortenGrace: FIXED,
  ChangeMembers: FIXED,
  Restored: FIXED,

  PrincipalSet: FIXED,
  PrincipalRemove: FIXED,
  TokenAdd: FIXED,
  TokenRevoke: FIXED,
  RoleGrant: FIXED,
  RoleRevoke: FIXED,
  RoleRemove: FIXED,
  AuthEnable: FIXED,
  AuthDisable: FIXED,
  QuotaSet: FIXED,
  SettingsSet: FIXED,
  Note: FIXED,
  IssuerSet: FIXED,
  IssuerRemove: FIXED,
  BindingSet: FIXED,
  BindingRemove: FIXED,
  AuthInit: FIXED,
  TokensUsed: FIXED,
  Sender: FIXED,
  PolicySet: FIXED,

  ShardLayout: FIXED,
  ShardGive: FIXED,
  ShardCopy: FIXED,
  ShardAttach: FIXED,
  ShardChange: FIXED,
  ShardReport: FIXED,
  ShardRotate: FIXED,
};

const BY_NUMBER: (readonly WorkUnit[])[] = [];
for (const [key, units] of Object.entries(COSTS)) {
  BY_NUMBER[CommandKind[key as keyof typeof CommandKind]] = units;
}

/** The units that the command with this number is charged for; none if its cost is fixed. */
export function workUnitsOf(kind: number): readonly WorkUnit[] {
  return BY_NUMBER[kind] ?? FIXED;
}

/** Returns the cost of a command's work. A request is charged this, but at least 1. */
export function priceOf(kind: number, work: Work): number {
  let cost = 0;
  for (const unit of workUnitsOf(kind)) cost += (work[unit] ?? 0) / WORK_UNITS[unit].perCost;
  return cost;
}
