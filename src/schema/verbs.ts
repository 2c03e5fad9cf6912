/** The verbs that a role grants. Every command and every HTTP route needs exactly one. */
import { FEATURE_LEVEL_SHARDS } from './shards/layout.js';

/**
 * `name`: granted for the locks under a prefix. `cluster`: concerns no lock, and is granted with
 * the empty prefix. `self`: every principal has it.
 */
export type VerbScope = 'name' | 'cluster' | 'self';

interface VerbRow {
  readonly scope: VerbScope;
  readonly meaning: string;
  /** True when the replies show a lock's holder, so that the verb includes `read`. */
  readonly includesRead?: boolean;
  /** True when its commands need the status of the nodes, so that the verb includes `status`. */
  readonly includesStatus?: boolean;
  /** True when refused attempts and successful reads are audit events. */
  readonly isPrivileged?: boolean;
  /** The feature level from which a rule can name it. */
  readonly level?: number;
}

const INCLUDES_READ = { scope: 'name', includesRead: true } as const;
const PRIVILEGED = { scope: 'cluster', isPrivileged: true } as const;
const OPERATES = { ...PRIVILEGED, includesStatus: true } as const;

const ROWS = {
  self: { scope: 'self', meaning: 'release, downgrade, cancel and look up what the caller owns' },
  lock: { ...INCLUDES_READ, meaning: 'acquire, upgrade and renew; open and take over sessions' },
  read: { scope: 'name', meaning: 'get, check and explain a lock' },
  list: { ...INCLUDES_READ, meaning: 'list locks' },
  watch: { ...INCLUDES_READ, meaning: 'watch locks and observe elections' },
  report: { scope: 'name', meaning: 'report a guard’s refusals' },
  audit: { ...INCLUDES_READ, isPrivileged: true, meaning: 'read the audit stream' },
  force: { ...INCLUDES_READ, isPrivileged: true, meaning: 'force a release' },
  disable: { scope: 'name', isPrivileged: true, meaning: 'disable and enable locks' },
  status: { scope: 'cluster', meaning: 'read status, settings and scrub results' },
  metrics: { scope: 'cluster', meaning: 'scrape /metrics' },
  inventory: { ...PRIVILEGED, meaning: 'list sessions, waits, connections and watches' },
  expire: { ...PRIVILEGED, meaning: 'end any session; shorten the grace period of a restore' },
  members: { ...OPERATES, meaning: 'change the membership; transfer leadership' },
  scrub: { ...OPERATES, meaning: 'start a scrub; repair the history' },
  backup: {
    ...OPERATES,
    includesRead: true,
    meaning: 'fetch snapshots, which hold every lease id and secret',
  },
  settings: { ...OPERATES, meaning: 'change settings, quotas and policies' },
  auth: { ...PRIVILEGED, meaning: 'manage principals, tokens and roles, and so gain any verb' },
  shards: { ...OPERATES, level: FEATURE_LEVEL_SHARDS, meaning: 'add shards and move names' },
} as const satisfies Record<string, VerbRow>;

export type Verb = keyof typeof ROWS;
export const VERB_ROWS: Readonly<Record<Verb, VerbRow>> = ROWS;

/** The verbs that a rule can name. A new one must be refused below its feature level (I11). */
export const GRANTABLE_VERBS: readonly Verb[] = (Object.keys(ROWS) as Verb[]).filter(
  (verb) => verb !== 'self',
);

/** The built-in role. It has every verb on every name, and cannot be changed. */
export const ADMIN_ROLE = 'admin';
/** The name of the built-in principal: every caller without credentials. */
export const ANONYMOUS = 'anonymous';
