/**
 * Finds the ways in which a write gets past the guard's triggers, or in which a trigger asks for
 * the wrong lock. The queries read only the catalog, and need no privileges.
 */
import type { Queries } from './connection.js';

/**
 * `guarded` has every trigger that calls a function of the guard. `keyed` has those for rows, with
 * their column, except for the copies on partitions. The bits of tgtype are 2 for BEFORE, and 4, 8,
 * 16 and 32 for INSERT, DELETE, UPDATE and TRUNCATE. Each argument ends with a zero byte.
 */
const TRIGGERS = `WITH guarded AS (
    SELECT t.oid, tgrelid, tgname, tgfoid, tgtype, tgenabled, tgargs, proname, proconfig
    FROM pg_trigger t JOIN pg_proc p ON p.oid = tgfoid JOIN pg_namespace n ON n.oid = pronamespace
    WHERE nspname = 'holdfast' AND proname IN ('require_guard', 'require_exclusive', 'require_row')
  ), keyed AS (
    SELECT tgrelid, attname, coalesce(nullif(typbasetype, 0), atttypid) AS type,
      greatest(atttypmod, typtypmod) AS modifier, typoutput, proconfig
    FROM guarded g LEFT JOIN pg_attribute ON attrelid = tgrelid AND NOT attisdropped
      AND substring(tgargs FROM position(decode('00', 'hex') IN tgargs) + 1)
        = convert_to(attname::text, getdatabaseencoding()) || decode('00', 'hex')
    LEFT JOIN pg_type y ON y.oid = atttypid
    WHERE proname = 'require_row' AND NOT EXISTS (
      SELECT FROM pg_inherits JOIN guarded up ON up.tgrelid = inhparent
      WHERE inhrelid = g.tgrelid AND up.tgname = g.tgname)
  )`;
const INCOMPLETE = `guarded JOIN pg_inherits ON tgrelid = inhparent
  WHERE (inhrelid, tgfoid) NOT IN (SELECT tgrelid, tgfoid FROM guarded)`;

/** Each check is a FROM clause that finds weak tables, and the text that describes them. */
const CHECKS: readonly (readonly [tables: string, weakness: string])[] = [
  [
    `${INCOMPLETE} AND proname <> 'require_row'`,
    'is incomplete: writes that name a partition or child table need no token; ' +
      'install it with holdfast.protect',
  ],
  [
    `${INCOMPLETE} AND proname = 'require_row'`,
    'is incomplete: the rows of a child table need no token; create the trigger there too',
  ],
  [
    // A comment shows that holdfast.protect ran, and left out the exclusive trigger on request.
    `guarded WHERE proname = 'require_guard' GROUP BY tgrelid
      HAVING tgrelid NOT IN (SELECT tgrelid FROM guarded WHERE proname = 'require_exclusive')
      AND count(obj_description(oid, 'pg_trigger')) = 0`,
    "accepts a reader's write; run holdfast.protect again",
  ],
  [
    "guarded WHERE tgenabled IN ('D', 'R')",
    'is disabled: writes need no token; run ALTER TABLE … ENABLE TRIGGER',
  ],
  [
    `guarded WHERE tgenabled = 'O' AND (current_setting('session_replication_role') = 'replica'
      OR EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) AS setting
        WHERE setting ~* '^session_replication_role=replica$'
        AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))))`,
    'is skipped where session_replication_role is replica, as it is for this connection or a ' +
      'role; reset that, or run ALTER TABLE … ENABLE ALWAYS TRIGGER',
  ],
  [
    'keyed WHERE attname IS NULL',
    'names no column of the table, so every write fails; create it again with the present name',
  ],
  [
    // marks.sql uses the same list of types to decide that it must not pin the key format.
    `keyed WHERE proconfig IS NULL AND typoutput::text
      ~ '^(date|timestamp|interval|float|cash|bytea|array|(multi)?range|record)'`,
    "has a key whose text depends on the session's settings, so one row can have two locks; " +
      'name the locks in UTC and the default formats, and run SELECT holdfast.pin_key_format()',
  ],
  [
    `keyed WHERE type = ANY ('{interval,float4,float8}'::regtype[]::oid[])
      OR type = 'numeric'::regtype AND modifier < 0`,
    'has a key whose equal values can differ as text, so one key can have two locks; ' +
      'use a column of an integer type, text or uuid',
  ],
  [
    // A move runs BEFORE UPDATE, and then the triggers of DELETE and INSERT, but not AFTER UPDATE.
    `keyed k JOIN pg_class c ON c.oid = tgrelid WHERE (relkind = 'p' OR relispartition) AND NOT (
      SELECT bool_or(tgtype & 18 = 18) OR bit_or(tgtype) & 12 = 12 FROM guarded
      WHERE tgrelid = k.tgrelid AND proname = 'require_row')`,
    'lets an UPDATE move a row to another partition without both locks; ' +
      'make it BEFORE UPDATE OR DELETE',
  ],
  [
    `keyed WHERE tgrelid IN (SELECT conrelid FROM pg_constraint
        WHERE contype = 'f' AND confrelid <> conrelid)
      AND tgrelid NOT IN (SELECT tgrelid FROM pg_trigger WHERE tgtype & 32 <> 0)`,
    'does not stop TRUNCATE … CASCADE of a table that it refers to; add a trigger BEFORE ' +
      "TRUNCATE that executes holdfast.require_exclusive('LOCK')",
  ],
];
const WEAK_TABLES = `${TRIGGERS} ${CHECKS.map(
  ([tables], at) => `SELECT ${at} AS kind, tgrelid::regclass::text AS name FROM ${tables}`,
).join(' UNION ')} ORDER BY kind, name`;

/** One sentence for each table and weakness. */
export async function triggerWeaknesses(client: Queries): Promise<string[]> {
  const { rows } = await client.query(WEAK_TABLES);
  return (rows as { kind: number; name: string }[]).map(
    ({ kind, name }) => `the trigger on ${name} ${CHECKS[kind]?.[1]}`,
  );
}
