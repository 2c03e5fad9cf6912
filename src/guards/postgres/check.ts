/**
 * The statements with which `PostgresGuard` checks a token and reads a mark.
 *
 * Invariant: a check with a floor resolves only if one of the marks was >= that floor before the
 * check raised it. Otherwise the transaction must not commit, or the raise would hide the loss.
 */
import { lostMark } from '../accepted-tokens.js';
import { type Fence, type Mark, markOf } from '../fence.js';
import {
  isPlainPg,
  type Loan,
  type PostgresClient,
  type PostgresResult,
  type Queries,
} from './connection.js';
import { BOUND, type Timeouts } from './timeouts.js';

/** False for a schema from before the shared mark, on which the guard works without it. */
const HAS_SHARED_MARKS =
  "(to_regproc('holdfast.admit_fence') IS NOT NULL)::int AS has_shared_marks";
const BOUND_AND_INSPECT = `SELECT former, ${HAS_SHARED_MARKS} FROM (${BOUND}) AS bounds`;
const SHARED_MARK = '(SELECT token FROM holdfast.shared_marks WHERE lock_name = $1)';
const MARK = `SELECT m.token, refused, ${SHARED_MARK} AS shared_token
  FROM (SELECT) AS one LEFT JOIN holdfast.marks m ON lock_name = $1`;
const MARK_ALONE = 'SELECT token, refused FROM holdfast.marks WHERE lock_name = $1';
/** Fails with 40001 if the shared mark is only missing from the snapshot. */
const REQUIRE_FRESH = "SELECT holdfast.require_fresh_snapshot($1, 'shared')";

export interface Check {
  readonly fence: Required<Fence>;
  /** The least value that the higher mark must have; 0 for any. */
  readonly floor: number;
  /** Makes the transaction READ ONLY after the check. */
  readonly isReadOnly?: boolean;
  /** Makes a refusal SQLSTATE HF001, which aborts the transaction. */
  readonly raises?: boolean;
}

export interface Limits {
  /** The caller's lock_timeout, which the check restores. */
  readonly former: string;
  readonly hasSharedMarks: boolean;
}

export interface Admission {
  readonly isAccepted: boolean;
  /** The mark that refused the token, or else the former exclusive mark. */
  readonly seen: number;
  /** The id of the transaction, from txid_current(). */
  readonly id: string;
  readonly hasSharedMarks: boolean;
}

/** Drivers give a bigint as text. */
interface Row {
  readonly is_accepted: unknown;
  readonly seen: string;
  readonly id: string;
  readonly shared_mark?: string | null;
}

/** Sets the limits on waiting. The schema is not cached, because it may be migrated meanwhile. */
export async function setLimits(client: Queries, timeouts: Timeouts): Promise<Limits> {
  return limitsIn(await client.query(BOUND_AND_INSPECT, timeouts.values));
}

/** Sends `begin`, and sets the limits. With `pg` itself, one query does both. */
export async function beginWithLimits(
  loan: Loan<PostgresClient>,
  begin: string,
  timeouts: Timeouts,
): Promise<Limits> {
  if (!isPlainPg(loan.client)) {
    await loan.query(begin);
    return setLimits(loan, timeouts);
  }
  // A query with several statements cannot have parameters. Inlining whole numbers is safe.
  const [stallMs, waitMs] = timeouts.values;
  const bound = BOUND_AND_INSPECT.replace('$1', `'${stallMs}'`).replace('$2', `'${waitMs}'`);
  const results: unknown = await loan.query(`${begin}; ${bound}`);
  return limitsIn((results as PostgresResult[])[1] as PostgresResult);
}

function limitsIn(result: PostgresResult): Limits {
  const { former } = result.rows[0] as { former: string };
  return { former, hasSharedMarks: hasSharedMarksIn(result) };
}

/** Locks the mark and judges the token, in one statement. Rejects with CONFLICT for a lost mark. */
export async function checkMark(client: Queries, limits: Limits, check: Check): Promise<Admission> {
  const { fence, floor } = check;
  const { former, hasSharedMarks } = limits;
  const values = [fence.lock, fence.token, fence.kind, former];
  if (floor > 0 && hasSharedMarks) values.push(floor);
  const row = (await client.query(statementOf(check, hasSharedMarks), values)).rows[0] as Row;
  const seen = Number(row.seen);
  const found = Math.max(seen, Number(row.shared_mark ?? 0));
  if (found < floor) {
    if (hasSharedMarks) await client.query(REQUIRE_FRESH, [fence.lock]);
    throw lostMark('postgres', fence, floor, found);
  }
  return { isAccepted: isTrue(row.is_accepted), seen, id: row.id, hasSharedMarks };
}

function statementOf(check: Check, hasSharedMarks: boolean): string {
  const { fence, floor, isReadOnly = false, raises = false } = check;
  const columns = ['is_accepted::int, seen, txid_current()::text AS id'];
  if (floor > 0 && hasSharedMarks) {
    // The subquery has the statement's snapshot, so it lacks the token that this check records.
    const mark = fence.kind === 'shared' ? SHARED_MARK : 'holdfast.shared_mark_of($1)';
    columns.push(`CASE WHEN seen < $5 THEN ${mark} END AS shared_mark`);
  }
  columns.push("set_config('lock_timeout', $4, true)");
  if (isReadOnly) columns.push("set_config('transaction_read_only', 'on', true)");
  return `SELECT ${columns.join(', ')} FROM ${callOf(raises, hasSharedMarks)}`;
}

function callOf(raises: boolean, hasSharedMarks: boolean): string {
  if (hasSharedMarks) return `holdfast.admit_fence($1, $2, $3, ${raises})`;
  if (!raises) return 'holdfast.admit($1, $2, $3)';
  return 'holdfast.guard($1, $2, $3) AS seen, (SELECT true AS is_accepted) AS verdict';
}

export async function readMark(client: Queries, lock: string): Promise<Mark> {
  const hasSharedMarks = hasSharedMarksIn(await client.query(`SELECT ${HAS_SHARED_MARKS}`));
  const { rows } = await client.query(hasSharedMarks ? MARK : MARK_ALONE, [lock]);
  const numberOf = (column: string): number => Number(Reflect.get(Object(rows[0]), column) ?? 0);
  const marks = { token: numberOf('token'), sharedToken: numberOf('shared_token') };
  return markOf(lock, marks, numberOf('refused'));
}

function hasSharedMarksIn({ rows }: PostgresResult): boolean {
  return isTrue((rows[0] as { has_shared_marks: unknown }).has_shared_marks);
}

/** Booleans are selected as numbers, because a pool's type parser may give `f`, which is truthy. */
function isTrue(value: unknown): boolean {
  return Number(value) === 1;
}
