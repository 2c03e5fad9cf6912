/**
 * Checks a fencing token in a PostgreSQL transaction that the caller's own library manages.
 *
 * Invariant: the call resolves only after the server has answered that it accepted the token, in a
 * transaction that outlasts a statement. The first statement reads the transaction's id, and the
 * second checks the token only under the same id. For example, a pool runs the first as transaction
 * 700 and commits it. The second is then transaction 701, so it changes no mark and is refused.
 */
import { badRequest } from '../../client/errors.js';
import { checkFunction, describe } from '../arguments.js';
import { checkFence, type Fence } from '../fence.js';
import { StaleTokenError } from '../stale-token.js';
import { BOUND, type PostgresTimeouts, Timeouts } from './timeouts.js';
import { refusingMark } from './wrapped-errors.js';

/** One statement, in each of the forms that libraries take. Pass one form, and the `values`. */
export interface PostgresStatement {
  /** With the placeholders `$1`, `$2` and so on. */
  readonly text: string;
  /** With `?` for each placeholder. */
  readonly sql: string;
  /** The parts between the placeholders, for a template tag: `tag(strings, ...values)`. */
  readonly strings: TemplateStringsArray;
  readonly values: string[];
}

/** Runs one statement in your transaction, and returns the library's result with its rows. */
export type RunStatement = (statement: PostgresStatement) => PromiseLike<unknown>;

/** Libraries nest their rows and rename columns, so an answer is recognized by its first word. */
const ANSWER = 'holdfast-answer';
/** The deepest result is a list that contains the list of rows. */
const RESULT_DEPTH_MAX = 4;
/** Each placeholder appears once and in order, so that `?` can replace it. */
const IDENTIFY = `SELECT concat_ws(' ', '${ANSWER}', txid_current(), former) AS answer
  FROM (${BOUND}) AS bounds`;
/**
 * The guard returns the former mark. If this transaction has admitted a writer of the lock with
 * another token, it outlives that lease, or two of the caller's transactions share a connection.
 */
const CHECK = `SELECT concat_ws(' ', '${ANSWER}', verdict, set_config('lock_timeout', $1, true))
  AS answer FROM (SELECT CASE WHEN txid_current()::text <> id THEN 'outside'
    WHEN holdfast.guard(name, token, kind) = token THEN 'accepted'
    WHEN kind = 'exclusive'
      AND position(',' || encode(convert_to(name, 'UTF8'), 'hex') || ',' IN writers) > 0
    THEN 'reused' ELSE 'accepted' END AS verdict
  FROM (SELECT $2::text AS id, $3::text AS name, $4::text::bigint AS token, $5::text AS kind,
    coalesce(current_setting('holdfast.admitted_exclusive', true), '') AS writers OFFSET 0) AS given
  OFFSET 0) AS checked`;
const MISTAKES: Readonly<Record<string, string>> = {
  outside: 'run its statement through the open transaction, not through the pool',
  reused: 'this one has checked an earlier lease of the lock; give each a connection of its own',
};

/**
 * Guards a PostgreSQL transaction of your ORM or driver. Await it first in the transaction, before
 * any read. Later holders then wait until the transaction ends. Rejects with:
 * - StaleTokenError. PostgreSQL has then aborted the transaction.
 * - BAD_REQUEST, if `run` does not use an open transaction, or does not return the rows, or
 *   if that transaction has already checked another exclusive token of the lock.
 * - OVERLOADED, if the mark stays locked for `waitMsMax`.
 *
 * It calls `run` twice. A test that wraps several leases in one transaction must commit between
 * them. For a set, await one call for each lock, in the order of the names.
 *
 * @example
 * await knex.transaction(async (trx) => {
 *   await guardTransaction(fenceOf(lease), ({ sql, values }) => trx.raw(sql, values));
 *   await trx('accounts').where({ id: 7 }).decrement('balance', 10);
 * });
 */
export async function guardTransaction(
  fence: Fence,
  run: RunStatement,
  options: PostgresTimeouts = {},
): Promise<void> {
  const checked = checkFence(fence);
  checkFunction('run', run);
  const timeouts = new Timeouts(options);
  const { lock, token, kind } = checked;
  let verdict: string;
  try {
    const [id = '', lockTimeout = ''] = await ask(run, IDENTIFY, timeouts.values);
    [verdict = ''] = await ask(run, CHECK, [lockTimeout, id, lock, String(token), kind]);
  } catch (error) {
    const seen = refusingMark(error, checked);
    if (seen !== undefined) throw new StaleTokenError('postgres', checked, seen);
    throw timeouts.explain(error, `the mark of ${lock}`);
  }
  if (verdict === 'accepted') return;
  throw badRequest('run', `guardTransaction needs a transaction: ${MISTAKES[verdict]}`);
}

/** Resolves with the words of the statement's answer. */
async function ask(run: RunStatement, text: string, values: string[]): Promise<string[]> {
  const parts = text.split(/\$\d/);
  // Some libraries recognize a real template by its frozen parts.
  const strings = Object.freeze(Object.assign([...parts], { raw: Object.freeze(parts) }));
  const result = await run({ text, sql: parts.join('?'), strings, values });
  const answer = answerIn(result, RESULT_DEPTH_MAX);
  if (answer !== undefined) return answer.split(' ').slice(1);
  const wanted = 'the function of guardTransaction must run its statement and return the rows';
  throw badRequest('run', `${wanted}, but it returned ${describe(result)}`);
}

function answerIn(value: unknown, depth: number): string | undefined {
  if (typeof value === 'string') return value.startsWith(`${ANSWER} `) ? value : undefined;
  if (typeof value !== 'object' || value === null || depth === 0) return undefined;
  for (const inner of Object.values(value)) {
    const answer = answerIn(inner, depth - 1);
    if (answer !== undefined) return answer;
  }
  return undefined;
}
