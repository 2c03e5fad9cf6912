/**
 * Checks fencing tokens in SQLite, in the immediate transaction of the write, so several processes
 * may share the file. Takes a `node:sqlite` database or a compatible object.
 */
import { brand } from '../../client/brand.js';
import { badRequest, suppress } from '../../client/errors.js';
import { checkName } from '../../client/options.js';
import { AcceptedTokens, lostMark } from '../accepted-tokens.js';
import { checkBoolean, checkFunction, checkMethods, checkObject } from '../arguments.js';
import {
  checkFence,
  checkMayWrite,
  checkToken,
  type Fence,
  type FenceVerdict,
  highestMark,
  judgeFence,
  type Mark,
  mayWrite,
} from '../fence.js';
import type { Guard } from '../guard.js';
import { endedTransaction, StaleTokenError, warnOfEnd } from '../stale-token.js';
import { type GuardObserver, Tally } from '../tally.js';
import {
  columnsOf,
  type SqliteDatabase,
  type SqliteStatement,
  statementCache,
} from './database.js';
import { configure, weaknessesOf } from './durability.js';
import { MarksTable } from './marks-table.js';
import { Transactions } from './transactions.js';
import { WorkView } from './work-view.js';

export type { SqliteDatabase, SqliteStatement } from './database.js';

export interface SqliteGuardOptions {
  readonly observer?: GuardObserver;
  /**
   * How long to wait for another process's transaction, ms. Default: 10,000, or the connection's
   * `busy_timeout` if that is longer.
   */
  readonly busyMsMax?: number;
  /**
   * A write under a shared fence is undone, and gives BAD_REQUEST. Default true. With false, two
   * readers can overwrite each other's writes.
   */
  readonly refuseSharedWrites?: boolean;
}

/** The result of `work`, which must not be a promise. */
type Synchronous<T> = T extends PromiseLike<unknown> ? never : T;

/** Functions whose body runs on after the call has returned, and so outside the transaction. */
const DEFERRING = ['AsyncFunction', 'AsyncGeneratorFunction', 'GeneratorFunction'];
const RESOURCE = 'sqlite';
/** This savepoint is missing if the work has ended the transaction, as by `COMMIT; BEGIN`. */
const SAVEPOINT = 'holdfast_admitted';
const CHANGE_COUNTS = ['SELECT total_changes()', 'PRAGMA schema_version'];

export class SqliteGuard<D extends SqliteDatabase = SqliteDatabase> implements Guard {
  readonly tally: Tally;
  readonly #database: D;
  readonly #marks: MarksTable;
  readonly #statement: (text: string) => SqliteStatement;
  readonly #transactions: Transactions;
  readonly #view: WorkView<D>;
  readonly #accepted = new AcceptedTokens();
  readonly #refusesSharedWrites: boolean;

  /**
   * Creates the table of marks. It sets `synchronous = EXTRA` and `fullfsync = ON`, so that commits
   * survive a power failure.
   *
   * @param database an open database. Several processes may share its file.
   */
  constructor(database: D, options: SqliteGuardOptions = {}) {
    checkMethods('database', database, ['exec', 'prepare']);
    checkObject('options', options);
    this.#database = database;
    const { refuseSharedWrites = true } = options;
    this.#refusesSharedWrites = checkBoolean('refuseSharedWrites', refuseSharedWrites);
    this.tally = new Tally(RESOURCE, options.observer);
    configure(database, options.busyMsMax);
    this.#transactions = Transactions.of(database);
    this.#view = WorkView.of(database);
    this.#statement = statementCache(database);
    this.#marks = new MarksTable(database);
    this.#marks.create();
  }

  /**
   * Runs `work` in a transaction that has passed the check, and commits. Throws StaleTokenError
   * before `work` is called, or the error of `work` after a rollback. A shared token stays recorded
   * after a rollback, because the caller may still use what it has read. Throws UNKNOWN_OUTCOME if
   * `work` returns after it has ended the transaction, and CONFLICT if the file has lost a mark
   * that this guard stored for the fence.
   *
   * `work` must be synchronous, because the whole file is locked meanwhile. An `async` function is
   * rejected with BAD_REQUEST and not called. Another function that returns a promise gets
   * BAD_REQUEST after a rollback. `work` gets a view of the database, which throws BAD_REQUEST
   * outside a guarded transaction, as do its statements.
   *
   * @example
   * guard.transaction(fenceOf(lease), (database) => {
   *   database.prepare('UPDATE cursor SET position = ?').run(700);
   * });
   */
  transaction<T>(fence: Fence, work: (database: D) => Synchronous<T>): T {
    const checked = checkFence(fence);
    checkFunction('work', work);
    const kind = String(Reflect.get(work, Symbol.toStringTag));
    if (DEFERRING.includes(kind)) throw badRequest('work', `work must be synchronous, is ${kind}`);
    const seen = this.#begin(checked);
    try {
      const result = this.#runWork(checked, work);
      this.#transactions.commit(() => {
        this.#accepted.remember(checked);
        this.tally.onAccepted(checked, seen);
      });
      return result;
    } catch (error) {
      this.#transactions.rollBack(error);
      throw error;
    }
  }

  async raise(lock: string, token: number): Promise<Mark> {
    this.#marks.raise(checkName(lock), checkToken(token));
    const mark = await this.mark(lock);
    this.tally.onRaised({ lock, token }, mark.token);
    return mark;
  }

  async mark(lock: string): Promise<Mark> {
    return this.#marks.read(checkName(lock));
  }

  /** The settings of this connection that could lose a mark, one sentence each. */
  async weaknesses(): Promise<string[]> {
    return weaknessesOf(this.#database);
  }

  /** Invariant: it returns only if the transaction that passed the check is still open. */
  #runWork<T>(fence: Required<Fence>, work: (database: D) => T): T {
    const isReadOnly = this.#refusesSharedWrites && !mayWrite(fence.kind);
    this.#database.exec(`SAVEPOINT ${SAVEPOINT}`);
    let result: T;
    let hasReaderWritten: boolean;
    try {
      const changesBefore = isReadOnly ? this.#countChanges() : '';
      result = this.#view.run(work);
      if (isThenable(result)) throw refusalOfPromise(result);
      hasReaderWritten = isReadOnly && this.#countChanges() !== changesBefore;
    } catch (error) {
      // SQLite itself rolls back after some errors, such as a full disk, so the error is kept.
      throw this.#hasEnded() ? warnOfEnd(error) : error;
    }
    if (this.#hasEnded()) {
      this.tally.onUnknown(fence);
      throw endedTransaction(RESOURCE, fence);
    }
    if (hasReaderWritten) checkMayWrite(fence, 'a write');
    return result;
  }

  /** True if the savepoint is gone. Any other error of RELEASE recurs at the COMMIT. */
  #hasEnded(): boolean {
    try {
      this.#database.exec(`RELEASE ${SAVEPOINT}`);
      return false;
    } catch (error) {
      return String(error).includes('no such savepoint');
    }
  }

  /**
   * Reads the counters that every write raises, to detect a reader's write. `PRAGMA query_only`
   * would refuse it, but invalidates all prepared statements, which halves a reader's rate.
   */
  #countChanges(): string {
    return CHANGE_COUNTS.map((text) => columnsOf(this.#statement(text).get())).join();
  }

  /**
   * Begins a transaction, checks the token and returns the previous mark. For a stale token it
   * commits the refusal count and throws, leaving no transaction open.
   */
  #begin(fence: Required<Fence>): number {
    this.#transactions.begin();
    let seen: number;
    try {
      const verdict = this.#check(fence);
      seen = verdict.seen;
      if (verdict.isAccepted) return seen;
      this.#marks.countRefusal(fence.lock);
      this.#transactions.commit(() => this.tally.onRefused(fence, seen));
    } catch (error) {
      this.#transactions.rollBack(error);
      throw error;
    }
    throw new StaleTokenError(RESOURCE, fence, seen);
  }

  /** Judges the fence in the open transaction, and stores the marks that follow. */
  #check(fence: Required<Fence>): FenceVerdict {
    const before = this.#marks.read(fence.lock);
    const floor = this.#accepted.floorOf(fence);
    if (highestMark(before) < floor) throw lostMark(RESOURCE, fence, floor, highestMark(before));
    const verdict = judgeFence(before, fence.token, fence.kind);
    const { token, sharedToken } = verdict.marks;
    if (token > before.token) this.#marks.raise(fence.lock, token);
    if (sharedToken === (before.sharedToken ?? 0)) return verdict;
    this.#marks.raiseShared(fence.lock, sharedToken);
    // The shared mark must outlast a rollback of the work. A newer writer may come in between the
    // two transactions, so the fence is judged again.
    this.#transactions.commit(() => this.#accepted.remember(fence));
    this.#transactions.begin();
    return judgeFence(this.#marks.read(fence.lock), fence.token, fence.kind);
  }
}
brand(SqliteGuard, 'SqliteGuard');

function refusalOfPromise(promise: unknown): Error {
  const message = 'work must be synchronous, gave a promise: its transaction was rolled back';
  const refusal = badRequest('work', message);
  // Only for real promises: calling `then` on a query builder would start its query.
  if (promise instanceof Promise) promise.catch((error: unknown) => suppress(refusal, error));
  return refusal;
}

function isThenable(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'then' in value;
}
