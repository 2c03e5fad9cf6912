/** The requests about locks. Searches read the serving node's own state, and need no leader. */

import { formatDuration } from '../../views/format.js';
import type {
  EventJson,
  HolderJson,
  LockJson,
  RuleJson,
  WaiterJson,
} from '../../views/json-types.js';
import { type Parameters, post, read } from '../node.js';
import type { Missing } from '../shards/scope.js';

/** What a search adds to a holder or a waiter, if the caller has the verbs for it. */
interface Found {
  readonly session_id?: string | null;
  readonly principal_name?: string | null;
}

export type Holder = HolderJson & Found;
export type Waiter = WaiterJson & Found;
export type Owner = Holder | Waiter;

export interface Lock extends Omit<LockJson, 'last_revision' | 'fencing'> {
  readonly holder: Holder | null;
  readonly holders: readonly Holder[];
  readonly queue: readonly Waiter[];
  /** The time of its shard when it was read. */
  readonly cluster_time: number;
  /** Undefined without shards. */
  readonly shard: string | undefined;
}

const FREE = { mode: null, holder: null, holders: [], holder_count: 0, waiters: 0, queue: [] };

interface ReadPoint {
  readonly cluster_time: number;
  /** Time since the node last heard from a leader. */
  readonly age_ms: number;
  readonly disabled: RuleJson | null;
}

export interface LockPage extends ReadPoint {
  readonly locks: readonly Lock[];
  readonly total: number;
  readonly offset: number;
  readonly previous_cursor: string | null;
  readonly next_cursor: string | null;
  readonly shard: string | undefined;
  /** The shards whose locks are left out. */
  readonly missing?: readonly Missing[];
}

export type LockDetails = Lock & ReadPoint;

export interface Explanation {
  readonly cause: string;
  readonly says: readonly string[];
  readonly topics: readonly string[];
  readonly events: readonly EventJson[];
  readonly cluster_time: number;
}

export interface Forced {
  readonly barrier_token: number;
  readonly fencing_token: number;
}

/** Heartbeats come many times in this time, so an older state means a node that is not in step. */
const FRESH_MS_MAX = 1_500;
/** The age that a node reports until it has caught up after its start. */
const AGE_MS_UNKNOWN = 2 ** 31 - 1;
const SEARCH_DEADLINE_MS = 10_000;

export function isStale({ age_ms: ageMs }: ReadPoint): boolean {
  return ageMs > FRESH_MS_MAX;
}

/** A sentence on the age of a stale state. */
export function ageText(ageMs: number): string {
  if (ageMs === AGE_MS_UNKNOWN) return 'This node has not caught up since it started.';
  return `This state is ${formatDuration(ageMs)} old.`;
}

/** A browser removes the segments `.` and `..` from a path, even if they are escaped. */
export function hasPath(name: string): boolean {
  return name !== '.' && name !== '..';
}

/** Searches one shard. A search by `name` or `held_by` finds that shard by itself. */
export async function searchLocks(parameters: Parameters): Promise<LockPage> {
  const page = await read<LockPage>('v1/search/locks', parameters, SEARCH_DEADLINE_MS);
  const { cluster_time, shard } = page;
  return { ...page, locks: page.locks.map((lock) => ({ ...lock, cluster_time, shard })) };
}

/**
 * Reads the lock in the shard that owns it. A search also names the sessions, but it needs the
 * verb `list`.
 */
export async function readLock(name: string, mayList: boolean): Promise<LockDetails> {
  if (!mayList) {
    const lock = await read<LockDetails>(`v1/locks/${encodeURIComponent(name)}`);
    return { ...lock, age_ms: 0 };
  }
  const page = await searchLocks({ name });
  return { ...page, ...(page.locks[0] ?? { name, ...FREE }) };
}

export function explainLock(name: string): Promise<Explanation> {
  return read(`v1/locks/${encodeURIComponent(name)}/explain`);
}

/**
 * Ends the lease with `token`, or with null every lease and delay. Rejects with a code and message
 * if there is no such thing. Retries reuse the key.
 */
export function forceRelease(
  name: string,
  { token, key, ...why }: { token: number | null; actor: string; reason: string; key: string },
): Promise<Forced> {
  const path = `v1/admin/locks/${encodeURIComponent(name)}/force-release`;
  return post(
    path,
    { ...(token === null ? { any: true } : { fencing_token: token }), ...why },
    key,
  );
}
