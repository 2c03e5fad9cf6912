/**
 * The schema `holdfast` in PostgreSQL: its script, the grants that a role needs, and whether a
 * database has the current version.
 * The schema has no version number; the bodies of its functions are compared instead.
 */
import { readFileSync } from 'node:fs';
import { wrongArgument } from '../arguments.js';
import { type PostgresClient, stateOf } from './connection.js';
import { hasState } from './wrapped-errors.js';

/** PostgreSQL would truncate a longer name, and so grant to another role. */
const ROLE_BYTES_MAX = 63;
/** Reads only the catalog, which needs no privilege on the schema. */
const FUNCTION_BODIES = `SELECT prosrc FROM pg_proc JOIN pg_namespace n ON n.oid = pronamespace
  WHERE nspname = 'holdfast'
  AND EXISTS (SELECT FROM pg_class WHERE relnamespace = n.oid AND relname = 'marks')`;
/** The line with which the last part of the script begins. */
const ROW_TRIGGER = /^-- Locks on rows\..*/m;
/** The advisory lock that marks.sql takes, because concurrent changes of one object fail. */
export const MIGRATE_ALONE = 'SELECT pg_advisory_xact_lock(5210838291736)';
const NO_PRIVILEGE_STATE = '42501';
const NOT_MIGRATED = 'create the schema with holdfast guard migrate';
/** Advice by SQLSTATE: no privilege; no such schema, table or function. */
const ADVICE: ReadonlyMap<string, string> = new Map([
  [
    NO_PRIVILEGE_STATE,
    'a guard needs USAGE on schema holdfast and SELECT, INSERT, UPDATE on holdfast.marks; ' +
      'run holdfast guard migrate --grant ROLE as the owner of the schema',
  ],
  ['3F000', NOT_MIGRATED],
  ['42P01', NOT_MIGRATED],
  ['42883', NOT_MIGRATED],
]);

/** The migration: run it once for each database, with psql or `migrate`. */
export function marksSql(): string {
  return readFileSync(new URL('./marks.sql', import.meta.url), 'utf8');
}

/** The statements that let these roles use the guard; '' for none. Throws BAD_REQUEST. */
export function grantsSql(roles: readonly string[]): string {
  if (!Array.isArray(roles)) throw wrongArgument('grantTo', roles, 'an array of role names');
  if (roles.length === 0) return '';
  const to = `TO ${Array.from(roles, quoteRole).join(', ')};\n`;
  const privileges = [
    'USAGE ON SCHEMA holdfast',
    'SELECT, INSERT, UPDATE ON holdfast.marks',
    'EXECUTE ON ALL FUNCTIONS IN SCHEMA holdfast',
  ];
  return privileges.map((each) => `GRANT ${each} ${to}`).join('');
}

function quoteRole(role: unknown): string {
  const isName = typeof role === 'string' && /^\P{Cc}+$/u.test(role);
  if (isName && Buffer.byteLength(role) <= ROLE_BYTES_MAX) return `"${role.replaceAll('"', '""')}"`;
  throw wrongArgument('role', role, `a name of 1 to ${ROLE_BYTES_MAX} bytes`);
}

/**
 * `outdated`: the table exists, but a function lacks the body that the script gives it.
 * `without row trigger`: that is so only for the last part, which no guard calls.
 */
export async function schemaState(
  client: PostgresClient,
): Promise<'absent' | 'outdated' | 'without row trigger' | 'current'> {
  const { rows } = await client.query(FUNCTION_BODIES);
  if (rows.length === 0) return 'absent';
  const installed = new Set(rows.map((row) => (row as { prosrc: string }).prosrc));
  const isInstalled = (part = ''): boolean =>
    part.split('$$').every((body, at) => at % 2 === 0 || installed.has(body));
  const [guards, rowTrigger] = marksSql().split(ROW_TRIGGER);
  if (!isInstalled(guards)) return 'outdated';
  return isInstalled(rowTrigger) ? 'current' : 'without row trigger';
}

/**
 * Creates or updates the schema in the open transaction. A role that may not update an outdated
 * schema leaves it, so that a program can be deployed before the schema's owner has migrated.
 */
export async function updateSchema(client: PostgresClient): Promise<void> {
  const state = await schemaState(client);
  if (state === 'current') return;
  await client.query('SAVEPOINT script');
  try {
    // The script's own BEGIN and COMMIT are for psql.
    const script = marksSql().replace(/^(BEGIN|COMMIT);$/gm, '');
    // The first part replaces views, and would wait for every guarded transaction.
    const lastPart = `${MIGRATE_ALONE}; ${script.split(ROW_TRIGGER)[1]}`;
    await client.query(state === 'without row trigger' ? lastPart : script);
  } catch (error) {
    if (state === 'absent' || stateOf(error) !== NO_PRIVILEGE_STATE) throw error;
    await client.query('ROLLBACK TO script');
  }
}

/** Adds advice to the driver's error for a missing schema or grant, and returns the same error. */
export function explainSetupError(error: unknown): unknown {
  const [, advice] = [...ADVICE].find(([state]) => hasState(error, state)) ?? [];
  if (advice !== undefined && error instanceof Error) error.message += ` (${advice})`;
  return error;
}
