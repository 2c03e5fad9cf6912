/**
 * Checks fencing tokens in PostgreSQL, in the transaction of the write. The check locks the mark's
 * row until the transaction ends, which serializes writers. Takes a `pg` pool or a compatible
 * object.
 */

import { randomUUID } from 'node:crypto';
import { brand } from '../../client/brand.js';
import { badRequest, suppress } from '../../client/errors.js';
import { checkName } from '../../client/options.js';
import {
  checkBoolean,
  checkFunction,
  checkMethods,
  checkObject,
  wrongArgument,
} from '../arguments.js';
import { checkFence, checkToken, type Fence, type Mark, markOf, mayWrite } from '../fence.js';
import type { Guard } from '../guard.js';
import { StaleTokenError } from '../stale-token.js';
import { type GuardObserver, Tally } from '../tally.js';
import { AdmittedTransaction } from './admitted-transaction.js';
import {
  ignoreIdleErrors,
  type Loan,
  type PostgresClient,
  type PostgresPool,
  type PostgresResult,
  stateOf,
  withLoan,
} from './connection.js';
import { explainSetupError, grantsSql, MIGRATE_ALONE, marksSql, updateSchema } from './schema.js';
import { BOUND, type PostgresTimeouts, Timeouts } from './timeouts.js';
import { findWeaknesses } from './weaknesses.js';
import { refusingMark } from './wrapped-errors.js';

export { marksSql };

export interface PostgresGuardOptions extends PostgresTimeouts {
  readonly observer?: GuardObserver;
  /** Makes `transaction` READ ONLY for a shared fence, so writes fail with 25006. Default false. */
  readonly refuseSharedWrites?: boolean;
}

export interface PostgresTransactionOptions {
  /** Default: the connection's `default_transaction_isolation`. */
  readonly isolation?: 'read committed' | 'repeatable read' | 'serializable';
}

export interface PostgresMigrateOptions {
  /** Roles that are granted what a guard needs. */
  readonly grantTo?: readonly string[];
}

const RESOURCE = 'postgres';
const NO_TRANSACTION_STATE = '25P01';
const PG_CLIENT = 'a connection with the query() of pg; with an ORM, use guardTransaction';
const ISOLATIONS: readonly unknown[] = ['read committed', 'repeatable read', 'serializable'];

/** False for a schema from before the shared mark, on which the guard works without it. */
const HAS_SHARED_MARKS = "to_regproc('holdfast.admit_fence') IS NOT NULL AS has_shared_marks";
const BOUND_AND_INSPECT = `SELECT former, ${HAS_SHARED_MARKS} FROM (${BOUND}) AS bounds`;
/** Restores the caller's lock_timeout after the check. */
const ADMIT_FROM = `SELECT is_accepted, seen, txid_current()::text AS id,
  set_config('lock_timeout', $4, true) FROM`;
const STATEMENTS = {
  admit: `${ADMIT_FROM} holdfast.admit_fence($1, $2, $3, false)`,
  guard: 'SELECT seen FROM holdfast.admit_fence($1, $2, $3, true)',
  mark: `SELECT m.token, refused, (SELECT token FROM holdfast.shared_marks WHERE lock_name = $1)
    AS shared_token FROM (SELECT) AS one LEFT JOIN holdfast.marks m ON lock_name = $1`,
};
const STATEMENTS_WITHOUT_SHARED_MARKS: typeof STATEMENTS = {
  admit: `${ADMIT_FROM} holdfast.admit($1, $2, $3)`,
  guard: 'SELECT holdfast.guard($1, $2, $3) AS seen',
  mark: 'SELECT token, refused FROM holdfast.marks WHERE lock_name = $1',
};

/** Fails outside a transaction block. Its lock is the one that every SELECT takes. */
const REQUIRE_TRANSACTION = 'LOCK TABLE holdfast.marks IN ACCESS SHARE MODE';
/** Makes a barrier survive a crash even when synchronous_commit is off. */
const COMMIT_DURABLY = `SELECT set_config('synchronous_commit', 'on', true)
  WHERE current_setting('synchronous_commit') = 'off'`;
const RAISE = 'SELECT holdfast.raise_mark($1, $2)';

interface Admission {
  readonly is_accepted: boolean;
  /** bigint comes as text. */
  readonly seen: string;
  /** Of the transaction. */
  readonly id: string;
}

export class PostgresGuard<C extends PostgresClient = PostgresClient> implements Guard {
  readonly tally: Tally;
  readonly #pool: PostgresPool<C>;
  readonly #timeouts: Timeouts;
  readonly #refusesSharedWrites: boolean;

  /** @param pool connects to a database that has the schema of marks.sql. */
  constructor(pool: PostgresPool<C>, options: PostgresGuardOptions = {}) {
    checkMethods('pool', pool, ['connect']);
    this.#pool = pool;
    this.#timeouts = new Timeouts(options);
    const { refuseSharedWrites = false } = options;
    this.#refusesSharedWrites = checkBoolean('refuseSharedWrites', refuseSharedWrites);
    this.tally = new Tally(RESOURCE, options.observer);
    ignoreIdleErrors(pool);
  }

  /**
   * Creates or updates the schema `holdfast`, and checks that this role can use it. A role that
   * does not own the schema may call this too: it changes nothing, and `weaknesses` says whether
   * the schema is outdated.
   */
  async migrate(options: PostgresMigrateOptions = {}): Promise<void> {
    checkObject('options', options);
    const grants = grantsSql(options.grantTo ?? []);
    await this.#bounded('the schema holdfast', async (client) => {
      await updateSchema(client);
      if (grants !== '') await client.query(`${MIGRATE_ALONE}; ${grants}`);
      await client.query('SAVEPOINT probe');
      await client.query('SELECT holdfast.guard($1, 1)', [`holdfast/probe/${randomUUID()}`]);
      await client.query('ROLLBACK TO probe');
    });
  }

  /**
   * Runs `work` in a transaction that has passed the check, and commits. `work` must write only
   * through the client that it is given. Rejects with:
   * - StaleTokenError, before `work` is called.
   * - OVERLOADED, before `work` is called, if the mark stays locked for `waitMsMax`.
   * - the error of `work`, after a rollback.
   * - UNKNOWN_OUTCOME, if the connection broke during the commit, or `work` ended the transaction.
   *
   * @example
   * await guard.transaction(fenceOf(lease), async (client) => {
   *   await client.query('UPDATE accounts SET balance = balance - 10 WHERE id = $1', [7]);
   * });
   */
  async transaction<T>(
    fence: Fence,
    work: (client: C) => Promise<T>,
    options: PostgresTransactionOptions = {},
  ): Promise<T> {
    const checked = checkFence(fence);
    checkFunction('work', work);
    const begin = beginOf(options);
    return withLoan(this.#pool, async (loan) => {
      if (checked.kind === 'shared') await this.#recordReader(loan, checked);
      await loan.client.query(begin);
      const { seen, id } = await this.#admit(loan, checked);
      const admitted = new AdmittedTransaction(loan, id, checked, this.tally);
      let result: T;
      try {
        const isReadOnly = this.#refusesSharedWrites && !mayWrite(checked.kind);
        if (isReadOnly) await loan.client.query('SET TRANSACTION READ ONLY');
        result = await work(loan.client);
      } catch (error) {
        throw await admitted.rollBack(error);
      }
      await admitted.commit();
      this.tally.onAccepted(checked, Number(seen));
      return result;
    });
  }

  /**
   * Runs only the check, in a transaction that the caller manages. Call it before the first write.
   * Rejects with StaleTokenError; the caller must then roll back, which also undoes the table's
   * count of the refusal. Rejects with BAD_REQUEST outside a transaction, where the check would not
   * hold until the write. A reader must commit, since a rollback also undoes its shared mark.
   */
  async admit(client: PostgresClient, fence: Fence): Promise<void> {
    const checked = checkFence(fence);
    if (typeof client?.query !== 'function') throw wrongArgument('client', client, PG_CLIENT);
    // After `pool.query('BEGIN')`, a pool would pass the check of the transaction by chance.
    if ('idleCount' in client) {
      throw badRequest('client', 'admit needs a transaction: send BEGIN on one client of the pool');
    }
    const values = [checked.lock, checked.token, checked.kind];
    try {
      const result = await client.query(REQUIRE_TRANSACTION);
      if (!Array.isArray(result?.rows)) throw wrongArgument('client', client, PG_CLIENT);
      const { rows } = await client.query((await findStatements(client)).guard, values);
      this.tally.onAccepted(checked, Number((rows[0] as { seen: string }).seen));
    } catch (error) {
      if (stateOf(error) === NO_TRANSACTION_STATE) {
        throw badRequest('client', 'admit needs a transaction: send BEGIN on this client first');
      }
      const seen = refusingMark(error, checked);
      if (seen === undefined) throw explainSetupError(error);
      this.tally.onRefused(checked, seen);
      throw new StaleTokenError(RESOURCE, checked, seen);
    }
  }

  /** Rejects OVERLOADED, and raises nothing, when the mark stays locked for `waitMsMax`. */
  async raise(lock: string, token: number): Promise<Mark> {
    const values = [checkName(lock), checkToken(token)];
    const mark = await this.#bounded(`the mark of ${lock}`, async (client) => {
      await client.query(COMMIT_DURABLY);
      await client.query(RAISE, values);
      return readMark(client, lock);
    });
    this.tally.onRaised({ lock, token }, mark.token);
    return mark;
  }

  async mark(lock: string): Promise<Mark> {
    checkName(lock);
    return this.#bounded(`the mark of ${lock}`, (client) => readMark(client, lock));
  }

  /** The settings of this database that could lose or bypass a mark, one sentence each. */
  weaknesses(): Promise<string[]> {
    return this.#bounded('the catalog', findWeaknesses);
  }

  /** Runs the guard's own statements in a transaction whose waits for `subject` are bounded. */
  #bounded<T>(subject: string, use: (client: C) => Promise<T>): Promise<T> {
    return withLoan(this.#pool, async (loan) => {
      const { client } = loan;
      try {
        await client.query('BEGIN ISOLATION LEVEL READ COMMITTED');
        await client.query(BOUND, this.#timeouts.values);
        const result = await use(client);
        await client.query('COMMIT');
        return result;
      } catch (error) {
        await loan.rollBack(error);
        throw this.#timeouts.explain(error, subject);
      }
    });
  }

  /**
   * Commits the shared mark before the reader's own transaction. The mark then outlasts a rollback,
   * the reader's snapshot follows every older write, and other readers of a new lock need not wait
   * for the work to end before they can see the mark's row.
   */
  async #recordReader(loan: Loan<C>, fence: Required<Fence>): Promise<void> {
    await loan.client.query('BEGIN ISOLATION LEVEL READ COMMITTED');
    await this.#admit(loan, fence);
    await loan.client.query('COMMIT').catch((error: unknown) => {
      loan.isBroken = true;
      throw error;
    });
  }

  async #admit(loan: Loan<C>, fence: Required<Fence>): Promise<Admission> {
    const { client } = loan;
    let admission: Admission;
    try {
      const bounds = await client.query(BOUND_AND_INSPECT, this.#timeouts.values);
      const { former } = bounds.rows[0] as { former: string };
      const { admit } = statementsOf(bounds);
      const { rows } = await client.query(admit, [fence.lock, fence.token, fence.kind, former]);
      admission = rows[0] as Admission;
    } catch (error) {
      await loan.rollBack(error);
      throw this.#timeouts.explain(error, `the mark of ${fence.lock}`);
    }
    if (admission.is_accepted) return admission;
    const seen = Number(admission.seen);
    const refusal = new StaleTokenError(RESOURCE, fence, seen);
    // This commits only the refusal count. The token is stale even if the commit fails.
    await client.query('COMMIT').catch((error: unknown) => {
      loan.isBroken = true;
      suppress(refusal, error);
    });
    this.tally.onRefused(fence, seen);
    throw refusal;
  }
}
brand(PostgresGuard, 'PostgresGuard');

async function readMark(client: PostgresClient, lock: string): Promise<Mark> {
  const { rows } = await client.query((await findStatements(client)).mark, [lock]);
  const numberOf = (column: string): number => Number(Reflect.get(Object(rows[0]), column) ?? 0);
  const marks = { token: numberOf('token'), sharedToken: numberOf('shared_token') };
  return markOf(lock, marks, numberOf('refused'));
}

/** Not cached, because the schema may be migrated while the program runs. */
async function findStatements(client: PostgresClient): Promise<typeof STATEMENTS> {
  return statementsOf(await client.query(`SELECT ${HAS_SHARED_MARKS}`));
}

function statementsOf({ rows }: PostgresResult): typeof STATEMENTS {
  const { has_shared_marks: hasSharedMarks } = rows[0] as { has_shared_marks: boolean };
  return hasSharedMarks ? STATEMENTS : STATEMENTS_WITHOUT_SHARED_MARKS;
}

function beginOf(options: PostgresTransactionOptions): string {
  checkObject('options', options);
  const { isolation } = options;
  if (isolation === undefined) return 'BEGIN';
  if (ISOLATIONS.includes(isolation)) return `BEGIN ISOLATION LEVEL ${isolation}`;
  throw wrongArgument('isolation', isolation, `one of: ${ISOLATIONS.join(', ')}`);
}
