/**
 * The schema `holdfast` in PostgreSQL: its script, the grants that a role needs, and whether a
 * database has the current version.
 * The schema has no version number; the bodies of its functions are compared instead.
 */
import { readFileSync } from 'node:fs';
import { wrongArgument } from '../arguments.js';
import { hasRows, type Queries, stateOf } from './connection.js';
import { hasState } from './wrapped-errors.js';

/** PostgreSQL would truncate a longer name, and so grant to another role. */
const ROLE_BYTES_MAX = 63;
/** Reads only the catalog, which needs no privilege on the schema. */
const FUNCTION_BODIES = `SELECT prosrc FROM pg_proc JOIN pg_namespace n ON n.oid = pronamespace
  WHERE nspname = 'holdfast'
  AND EXISTS (SELECT FROM pg_class WHERE relnamespace = n.oid AND relname = 'marks')`;
const SLOTS = `SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE nspname = 'holdfast' AND relname = 'admission_slots'`;
const SLOT_TRIGGERS = `SELECT FROM pg_trigger WHERE tgrelid IN (${SLOTS}) AND NOT tgisinternal`;
/** Has a row if this role can read the slots and their sequence. */
const MAY_READ_SLOTS = `SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE nspname = 'holdfast' AND relname IN ('admissions', 'last_slot')
  HAVING count(*) = 2
  AND bool_and(has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT'))`;
const HIDDEN_SLOT = `SELECT FROM holdfast.admissions
  WHERE slot > (SELECT last_value FROM holdfast.last_slot) LIMIT 1`;
const OWNS_MARKS = `SELECT FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
  WHERE nspname = 'holdfast' AND relname = 'marks' AND pg_has_role(relowner, 'USAGE')`;
/** The line with which the second part of the script begins. */
const SECOND_PART = /^-- Second part\..*/m;
/** The advisory lock that marks.sql takes, because concurrent changes of one object fail. */
export const MIGRATE_ALONE = 'SELECT pg_advisory_xact_lock(5210838291736)';
const NO_PRIVILEGE_STATE = '42501';
const NOT_MIGRATED = 'create the schema with holdfast guard migrate';
/** Advice by SQLSTATE: no privilege; no such schema, table or function. */
const ADVICE: ReadonlyMap<string, string> = new Map([
  [
    NO_PRIVILEGE_STATE,
    'a guard needs USAGE on schema holdfast and privileges on its objects; ' +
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
    // The script grants these to PUBLIC, which a restore without privileges leaves out.
    'SELECT ON holdfast.shared_marks',
    'SELECT, INSERT, UPDATE ON holdfast.admissions',
    'SELECT, USAGE ON SEQUENCE holdfast.last_slot',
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
 * - `outdated`: the table exists, but a function lacks the body that the script's first part gives.
 * - `incomplete`: only something of the second part is missing, which no guard calls.
 * - `copied`: the sequence is below a slot, because the rows were copied without it.
 */
export type SchemaState = 'absent' | 'outdated' | 'incomplete' | 'copied' | 'current';

export async function schemaState(client: Queries): Promise<SchemaState> {
  const { rows } = await client.query(FUNCTION_BODIES);
  if (rows.length === 0) return 'absent';
  const installed = new Set(rows.map((row) => (row as { prosrc: string }).prosrc));
  const isInstalled = (part = ''): boolean =>
    part.split('$$').every((body, at) => at % 2 === 0 || installed.has(body));
  const [first, second] = marksSql().split(SECOND_PART);
  if (!isInstalled(first)) return 'outdated';
  const mayReadSlots = await hasRows(client, MAY_READ_SLOTS);
  if (mayReadSlots && (await hasRows(client, HIDDEN_SLOT))) return 'copied';
  return isInstalled(second) && (await hasRows(client, SLOT_TRIGGERS)) ? 'current' : 'incomplete';
}

/**
 * Creates or updates the schema in the open transaction, and resolves with its state afterwards. If
 * the role does not own an existing schema and may not change it, the schema stays as it is, so
 * that a program can be deployed before the owner has migrated.
 */
export async function updateSchema(client: Queries): Promise<SchemaState> {
  const state = await schemaState(client);
  if (state === 'current') return state;
  const mustSucceed = state === 'absent' || (await hasRows(client, OWNS_MARKS));
  await client.query('SAVEPOINT script');
  try {
    // The script's own BEGIN and COMMIT are for psql.
    const script = marksSql().replace(/^(BEGIN|COMMIT);$/gm, '');
    // The first part replaces views, and would wait for every guarded transaction.
    const secondPart = `${MIGRATE_ALONE}; ${script.split(SECOND_PART)[1]}`;
    await client.query(state === 'absent' || state === 'outdated' ? script : secondPart);
    return 'current';
  } catch (error) {
    if (mustSucceed || stateOf(error) !== NO_PRIVILEGE_STATE) throw error;
    await client.query('ROLLBACK TO script');
    return state;
  }
}

/** Adds advice to the driver's error for a missing schema or grant, and returns the same error. */
export function explainSetupError(error: unknown): unknown {
  const [, advice] = [...ADVICE].find(([state]) => hasState(error, state)) ?? [];
  if (advice !== undefined && error instanceof Error) error.message += ` (${advice})`;
  return error;
}
