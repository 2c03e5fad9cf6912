/**
 * Finds the settings of a PostgreSQL database that could lose a mark, and what its schema lacks.
 * The queries need no privileges. Settings are read on the guard's own connection; another session
 * may have changed its own.
 */
import type { Queries } from './connection.js';
import { type SchemaState, schemaState } from './schema.js';
import { triggerWeaknesses } from './trigger-weaknesses.js';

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
const SCHEMA_FAULTS: Readonly<Partial<Record<SchemaState, string>>> = {
  outdated: 'is outdated: readers are not protected',
  incomplete: 'is of an earlier release: it lacks the current triggers',
  copied: 'was copied without its sequence: from REPEATABLE READ up, readers are not protected',
};

/** One sentence for each weakness. */
export async function findWeaknesses(client: Queries): Promise<string[]> {
  const namesOf = async (query: string): Promise<string[]> =>
    (await client.query(query)).rows.map((row) => (row as { name: string }).name);
  const settings = (await client.query(SETTINGS)).rows[0] as Settings;
  const found = [...durabilityWeaknesses(settings), ...replicationWeaknesses(settings)];
  for (const role of await namesOf(ASYNCHRONOUS_ROLES)) {
    found.push(`synchronous_commit is off for role ${role}: ${LOST_IN_CRASH}`);
  }
  found.push(...(await triggerWeaknesses(client)));
  const fault = SCHEMA_FAULTS[await schemaState(client)];
  if (fault) found.push(`the schema holdfast ${fault}; run holdfast guard migrate as its owner`);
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
