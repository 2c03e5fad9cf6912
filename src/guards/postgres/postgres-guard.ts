/**
 * Checks fencing tokens in PostgreSQL, in the transaction of the write. The check locks the mark's
 * row until the transaction ends, which serializes writers. Takes a `pg` pool or a compatible
 * object.
 */

import { randomUUID } from 'node:crypto';
import { brand } from '../../client/brand.js';
import { badRequest, suppress } from '../../client/errors.js';
import { checkName } from '../../client/options.js';
import { AcceptedTokens } from '../accepted-tokens.js';
import {
  checkBoolean,
  checkFunction,
  checkMethods,
  checkObject,
  wrongArgument,
} from '../arguments.js';
import { checkFence, checkToken, type Fence, type Mark, mayWrite } from '../fence.js';
import type { Guard } from '../guard.js';
import { StaleTokenError } from '../stale-token.js';
import { type GuardObserver, Tally } from '../tally.js';
import { AdmittedTransaction } from './admitted-transaction.js';
import { type Admission, beginWithLimits, type Check, checkMark, readMark } from './check.js';
import {
  ignoreIdleErrors,
  type Loan,
  type PostgresClient,
  type PostgresPool,
  type Queries,
  stateOf,
  withLoan,
} from './connection.js';
import { checkInOwnTransaction } from './own-transaction.js';
import { grantsSql, MIGRATE_ALONE, marksSql, updateSchema } from './schema.js';
import { Silence } from './silence.js';
import { BOUND, type PostgresTimeouts, Timeouts } from './timeouts.js';
import { findWeaknesses } from './weaknesses.js';
import { WorkView } from './work-view.js';
import { refusingMark } from './wrapped-errors.js';

export { marksSql };

export interface PostgresGuardOptions extends PostgresTimeouts {
  readonly observer?: GuardObserver;
  /**
   * Makes `transaction` READ ONLY for a shared fence, so writes fail with 25006. Default true.
   * With false, two readers can overwrite each other's changes.
   */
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
const READ_ONLY_STATE = '25006';
const READ_COMMITTED = 'BEGIN ISOLATION LEVEL READ COMMITTED';
const ISOLATIONS: readonly unknown[] = ['read committed', 'repeatable read', 'serializable'];

/** Makes a barrier survive a crash even when synchronous_commit is off. */
const COMMIT_DURABLY = `SELECT set_config('synchronous_commit', 'on', true)
  WHERE current_setting('synchronous_commit') = 'off'`;
const RAISE = 'SELECT holdfast.raise_mark($1, $2)';

export class PostgresGuard<C extends PostgresClient = PostgresClient> implements Guard {
  readonly tally: Tally;
  readonly #pool: PostgresPool<C>;
  readonly #timeouts: Timeouts;
  readonly #refusesSharedWrites: boolean;
  readonly #accepted = new AcceptedTokens();

  /** @param pool connects to a database that has the schema of marks.sql. */
  constructor(pool: PostgresPool<C>, options: PostgresGuardOptions = {}) {
    checkMethods('pool', pool, ['connect']);
    this.#pool = pool;
    this.#timeouts = new Timeouts(options);
    const { refuseSharedWrites = true } = options;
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
    const migrate = async (client: Queries): Promise<void> => {
      // An outdated schema may lack objects that the grants name.
      const isOutdated = (await updateSchema(client)) === 'outdated';
      if (grants !== '' && !isOutdated) await client.query(`${MIGRATE_ALONE}; ${grants}`);
      await client.query('SAVEPOINT probe');
      await client.query('SELECT holdfast.guard($1, 1)', [`holdfast/probe/${randomUUID()}`]);
      await client.query('ROLLBACK TO probe');
    };
    await this.#bounded('the schema holdfast', migrate, 'writes');
  }

  /**
   * Runs `work` in a transaction that has passed the check, and commits. `work` must write only
   * through the client that it is given, which refuses queries once `work` has ended. Under a
   * shared fence the transaction is READ ONLY. Rejects with:
   * - StaleTokenError, before `work` is called.
   * - CONFLICT, before `work` is called, if the database has lost the mark of this lease.
   * - OVERLOADED, before `work` is called, if the mark stays locked for `waitMsMax`, or if the pool
   *   or the server is silent for 10 s more.
   * - the error of `work`, or of a query that it did not await, after a rollback.
   * - UNKNOWN_OUTCOME, if COMMIT got no answer, or `work` ended the transaction.
   *
   * A query after the end of `work` rejects BAD_REQUEST, which ends the process if nobody handles
   * it. `work` may use savepoints, but cannot release the client.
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
    const isReader = !mayWrite(checked.kind);
    const isReadOnly = isReader && this.#refusesSharedWrites;
    return withLoan(this.#pool, this.#timeouts.answerMsMax, async (loan) => {
      if (isReader) await this.#recordReader(loan, checked);
      const floor = isReader ? 0 : this.#accepted.floorOf(checked);
      const { seen, id } = await this.#begin(loan, begin, { fence: checked, floor, isReadOnly });
      const admitted = new AdmittedTransaction(loan, id, checked, this.tally);
      let result: T;
      try {
        result = await new WorkView(loan).run(work);
      } catch (error) {
        throw await admitted.rollBack(isReadOnly ? explainReadOnly(error, checked) : error);
      }
      await admitted.commit();
      if (!isReader) this.#accepted.remember(checked);
      this.tally.onAccepted(checked, seen);
      return result;
    });
  }

  /**
   * Runs only the check, in a transaction that the caller manages, and sets the same limits as
   * `transaction`. Call it before the first write. A reader must commit, since a rollback also
   * undoes its shared mark. After any error, roll back. Rejects with:
   * - StaleTokenError. The rollback also undoes the table's count of the refusal.
   * - CONFLICT, if the database has lost a mark that `transaction` had committed for this lease.
   * - OVERLOADED, as `transaction` does. A connection that does not answer is closed.
   * - BAD_REQUEST outside a transaction, where the check would not hold until the write.
   */
  async admit(client: PostgresClient, fence: Fence): Promise<void> {
    const checked = checkFence(fence);
    const check = { fence: checked, floor: this.#accepted.floorOf(checked) };
    try {
      const { seen } = await checkInOwnTransaction(client, this.#timeouts, check);
      this.tally.onAccepted(checked, seen);
    } catch (error) {
      const seen = refusingMark(error, checked);
      if (seen === undefined) throw this.#timeouts.explain(error, `the mark of ${checked.lock}`);
      this.tally.onRefused(checked, seen);
      throw new StaleTokenError(RESOURCE, checked, seen);
    }
  }

  /** Rejects OVERLOADED, and raises nothing, when the mark stays locked for `waitMsMax`. */
  async raise(lock: string, token: number): Promise<Mark> {
    const values = [checkName(lock), checkToken(token)];
    const raise = async (client: Queries): Promise<Mark> => {
      await client.query(COMMIT_DURABLY);
      await client.query(RAISE, values);
      return readMark(client, lock);
    };
    const mark = await this.#bounded(`the mark of ${lock}`, raise, 'writes');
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
  #bounded<T>(
    subject: string,
    use: (client: Queries) => Promise<T>,
    effect: 'reads' | 'writes' = 'reads',
  ): Promise<T> {
    return withLoan(this.#pool, this.#timeouts.answerMsMax, async (loan) => {
      let mayHaveCommitted = false;
      try {
        await loan.query(READ_COMMITTED);
        await loan.query(BOUND, this.#timeouts.values);
        const result = await use(loan);
        mayHaveCommitted = effect === 'writes';
        await loan.query('COMMIT');
        return result;
      } catch (error) {
        await loan.rollBack(error);
        if (mayHaveCommitted && error instanceof Silence) throw error.atCommitOf(subject);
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
    const floor = this.#accepted.floorOf(fence);
    const { hasSharedMarks } = await this.#begin(loan, READ_COMMITTED, { fence, floor });
    await loan.query('COMMIT').catch((error: unknown) => {
      loan.isBroken = true;
      throw error;
    });
    if (hasSharedMarks) this.#accepted.remember(fence);
  }

  /** Begins a transaction and checks the token. It stays open only if this resolves. */
  async #begin(loan: Loan<C>, begin: string, check: Check): Promise<Admission> {
    const { fence } = check;
    let admission: Admission;
    try {
      admission = await checkMark(loan, await beginWithLimits(loan, begin, this.#timeouts), check);
    } catch (error) {
      await loan.rollBack(error);
      throw this.#timeouts.explain(error, `the mark of ${fence.lock}`);
    }
    if (admission.isAccepted) return admission;
    const { seen } = admission;
    const refusal = new StaleTokenError(RESOURCE, fence, seen);
    // This commits only the refusal count. The token is stale even if the commit fails.
    await loan.query('COMMIT').catch((error: unknown) => {
      loan.isBroken = true;
      suppress(refusal, error);
    });
    this.tally.onRefused(fence, seen);
    throw refusal;
  }
}
brand(PostgresGuard, 'PostgresGuard');

/** Adds advice to the driver's error for a reader's write, and returns the same error. */
function explainReadOnly(error: unknown, { lock, token }: Fence): unknown {
  if (stateOf(error) !== READ_ONLY_STATE || !(error instanceof Error)) return error;
  const given = `token ${token} of lock ${lock} is shared`;
  const advice = 'upgrade the lease and take its fence again';
  const several = 'to check several locks, call admit for each in a transaction of your own';
  error.message += ` (a write needs an exclusive fence, but ${given}; ${advice}; ${several})`;
  return error;
}

function beginOf(options: PostgresTransactionOptions): string {
  checkObject('options', options);
  // Prisma, Knex and Drizzle call the option `isolationLevel`. Ignoring it would be unsafe.
  if ('isolationLevel' in options) {
    throw badRequest('options', 'isolationLevel is not an option of the guard; write isolation');
  }
  const { isolation } = options;
  if (isolation === undefined) return 'BEGIN';
  if (ISOLATIONS.includes(isolation)) return `BEGIN ISOLATION LEVEL ${isolation}`;
  throw wrongArgument('isolation', isolation, `one of: ${ISOLATIONS.join(', ')}`);
}
