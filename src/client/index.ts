/** The package's public exports: `import { connect } from 'holdfast'`. */
/// <reference lib="esnext.disposable" preserve="true" />

export type { Member } from '../wire/client/handshake.js';
export type {
  Auth,
  AuthEnabling,
  CreatedToken,
  PrincipalChange,
  RuleChange,
  TokenTerms,
} from './access/auth.js';
export type {
  Administrator,
  AuthStatus,
  Caller,
  Gathered,
  ListedPrincipal,
  ListedRole,
  ListedToken,
  Login,
  Rule,
  Verb,
} from './access/auth-views.js';
export type { ListedPolicy, Policies, PolicyLimits } from './access/policies.js';
export type { ListedQuota, QuotaLimits, Quotas, QuotaTarget } from './access/quotas.js';
export type { ClusterSettings, SettingValues } from './access/settings.js';
export type {
  Binding,
  ClaimCondition,
  IssuerTerms,
  ListedBinding,
  ListedIssuer,
} from './access/workloads.js';
export type { TakenOver, Work } from './acquire/locking.js';
export type { Activity } from './activity.js';
export type {
  Admin,
  AdminCallOptions,
  AdminChange,
  AdminOptions,
  DisableTarget,
  ForcedRelease,
  ForceTarget,
  GraceChange,
  RefusalReport,
} from './admin.js';
export type { CallOptions, ReleaseOptions } from './call-options.js';
export { Client, type CloseOptions } from './client.js';
export { type ConnectOptions, connect } from './connect.js';
export type { TlsOptions } from './connection/credential-options.js';
export type { SilentNode } from './connection/unreachable.js';
export type { Counters } from './counters.js';
export {
  type CycleStep,
  type ErrorDetails,
  type Holder,
  HoldfastError,
  isHoldfastError,
  type LeaseEnd,
  type Redirect,
  type ReleasedGrant,
} from './errors.js';
export type { ExplainQuestion, Explanation } from './explain.js';
export type { History, HistoryGap, HistoryQuestion, HistoryTime } from './history.js';
export type { InventoryOptions } from './inventory.js';
export type { HoldState as LeaseState } from './lease/hold.js';
export type { InOrderOptions } from './lease/in-order.js';
export { Lease, type Released, SemaphoreLease } from './lease/lease.js';
export { LeaseSet } from './lease/lease-set.js';
export type { RenewOptions } from './lease/owned-lease.js';
export type {
  GrantView,
  LockView,
  LookupView,
} from './lock-view.js';
export { Namespace } from './namespace.js';
export type { AcquireOptions, SemaphoreOptions } from './options.js';
export type { GetOptions, ListOptions, LookupOptions, RequestName, TokenCheck } from './reads.js';
export type {
  AuditEvent,
  DisabledView,
  EventTermsView,
  EventType,
  HistorySpan,
  HolderView,
  ListedCaller,
  ListedConnection,
  ListedSession,
  ListedWait,
  ListedWatch,
  LockEvent,
  LockMode,
  LockSummary,
  TermsView,
  WaiterView,
} from './row-views.js';
export {
  Session,
  type SessionCredentials,
  type SessionOptions,
  type SessionPart,
  type SessionState,
} from './session/session.js';
export type { ShardView } from './shards/placement.js';
export type { AuditCheckpoint, AuditOptions, AuditPage } from './streams/audit.js';
export { Leadership, type LeaderView } from './streams/election.js';
export type {
  ProgressMark,
  SnapshotPart,
  WatchItem,
  WatchOptions,
} from './streams/watch.js';
export type { TracerProvider } from './tracing.js';
