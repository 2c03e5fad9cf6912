/**
 * Finds the settings of a PostgreSQL database that could lose a mark, and the partitions through
 * which a write bypasses the trigger. The queries need no privileges. Settings are read on the
 * guard's own connection; another session may have changed its own.
 */
import type { PostgresClient } from './connection.js';
import { schemaState } from './schema.js';

/** `sync_state` is null for a role without pg_read_all_stats. */
const SETTINGS = `SELECT
  current_setting('fsync') AS fsync,
  current_setting('full_page_writes') AS full_page_writes,
  current_setting('synchronous_commit') AS synchronous_commit,
  current_setting('synchronous_standby_names') AS standby_names,
  pg_is_in_recovery() AS is_standby,
  EXISTS (SELECT FROM pg_stat_replication)
    OR EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'physical') AS has_standby,
  EXISTS (SELECT FROM pg_stat_replication WHERE sync_state IS DISTINCT FROM 'sync')
    AS has_unconfirmed_standby,
  EXISTS (SELECT FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
    WHERE nspname = 'holdfast' AND relname = 'marks' AND relpersistence = 'u') AS is_unlogged`;

/** The application may connect as another role than the one that runs this check. */
const ASYNCHRONOUS_ROLES = `SELECT DISTINCT rolname AS name
  FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole, unnest(setconfig) AS setting
  WHERE setting ~* '^synchronous_commit=(off|false|no|0)$' AND rolname <> session_user
  AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
  ORDER BY 1`;

const UNGUARDED_CHILDREN = `WITH guarded AS (
    SELECT tgrelid, tgfoid FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
    JOIN pg_namespace n ON n.oid = pronamespace
    WHERE nspname = 'holdfast' AND proname IN ('require_guard', 'require_exclusive')
  ) SELECT DISTINCT inhparent::regclass::text AS name FROM pg_inherits
  JOIN guarded ON tgrelid = inhparent WHERE (inhrelid, tgfoid) NOT IN (SELECT * FROM guarded)
  ORDER BY 1`;

interface Settings {
  readonly fsync: string;
  readonly full_page_writes: string;
  readonly synchronous_commit: string;
  readonly standby_names: string;
  readonly is_standby: boolean;
  readonly has_standby: boolean;
  readonly has_unconfirmed_standby: boolean;
  readonly is_unlogged: boolean;
}

const LOST_IN_CRASH = 'the last marks can be lost in a crash';
const LOST_IN_FAILOVER = 'can lose the last marks, so raise a barrier after one';

/** One sentence for each weakness. */
export async function findWeaknesses(client: PostgresClient): Promise<string[]> {
  const namesOf = async (query: string): Promise<string[]> =>
    (await client.query(query)).rows.map((row) => (row as { name: string }).name);
  const settings = (await client.query(SETTINGS)).rows[0] as Settings;
  const found = [...durabilityWeaknesses(settings), ...replicationWeaknesses(settings)];
  for (const role of await namesOf(ASYNCHRONOUS_ROLES)) {
    found.push(`synchronous_commit is off for role ${role}: ${LOST_IN_CRASH}`);
  }
  for (const table of await namesOf(UNGUARDED_CHILDREN)) {
    const harm = 'writes that name a partition or child table need no token';
    found.push(`the trigger on ${table} is incomplete: ${harm}; install it with holdfast.protect`);
  }
  if ((await schemaState(client)) === 'outdated') {
    const advice = 'run holdfast guard migrate as its owner';
    found.push(`the schema holdfast is outdated: readers are not protected; ${advice}`);
  }
  return found;
}

function durabilityWeaknesses(settings: Settings): string[] {
  const found: string[] = [];
  for (const name of ['fsync', 'full_page_writes'] as const) {
    if (settings[name] === 'off') found.push(`${name} is off: a power failure can corrupt marks`);
  }
  if (settings.synchronous_commit === 'off') {
    found.push(`synchronous_commit is off: ${LOST_IN_CRASH}`);
  }
  if (settings.is_unlogged) found.push('holdfast.marks is unlogged: a crash empties it');
  return found;
}

function replicationWeaknesses(settings: Settings): string[] {
  if (settings.is_standby) {
    return ["this server is a standby: its marks may be older than the primary's"];
  }
  if (!settings.has_standby) return [];
  if (settings.standby_names === '' || ['off', 'local'].includes(settings.synchronous_commit)) {
    return [`replication is asynchronous: a failover ${LOST_IN_FAILOVER}`];
  }
  if (!settings.has_unconfirmed_standby) return [];
  return [`a standby is not known to be synchronous: a failover to it ${LOST_IN_FAILOVER}`];
}
