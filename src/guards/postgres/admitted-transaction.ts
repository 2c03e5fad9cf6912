/**
 * Ends a transaction that has passed the check, after the caller's work.
 *
 * Invariant: success is reported only for a COMMIT of the transaction that locked the mark. The tag
 * of the reply does not show that. For example, an ORM sends BEGIN and COMMIT inside the work.
 * PostgreSQL ignores that BEGIN, so the COMMIT frees the mark, and it still answers the guard's own
 * COMMIT with the tag COMMIT. The transaction's id is therefore compared first. That is part of the
 * same query, because a statement that the work did not await could otherwise come in between. A
 * wrapper around the driver may not accept two statements in a query. There the guard asks
 * afterwards whether the transaction with that id was committed.
 */
import { badRequest } from '../../client/errors.js';
import type { Fence } from '../fence.js';
import { endedTransaction, unknownWrite, warnOfEnd } from '../stale-token.js';
import type { Tally } from '../tally.js';
import { isPlainPg, type Loan, type PostgresClient, stateOf } from './connection.js';

type End = 'COMMIT' | 'ROLLBACK';

const RESOURCE = 'postgres';
/** A statement has failed, and the transaction accepts only its end. */
const ABORTED_STATE = '25P02';
/**
 * SQLSTATEs after which a commit's outcome is unknown: the classes for connection, resource,
 * operator, system and internal errors, and statement_completion_unknown.
 */
const UNDECIDED_STATES = /^(08|53|57|58|XX|40003)/;
const IDLE_STATE = '25P03';
const NOT_A_NUMBER_STATE = '22P02';
const ENDED = 'holdfast: the guarded transaction has ended';
const CURRENT_ID = 'SELECT txid_current_if_assigned()::text AS id';
const STATUS = 'SELECT txid_status($1) AS status';

class EndedByWork extends Error {}

export class AdmittedTransaction {
  /** @param id the result of txid_current() at the check */
  constructor(
    private readonly loan: Loan<PostgresClient>,
    private readonly id: string,
    private readonly fence: Required<Fence>,
    private readonly tally: Tally,
  ) {}

  /** Commits after work that has returned. */
  async commit(): Promise<void> {
    const { loan } = this;
    // The connection broke before COMMIT was sent, so the server rolls back.
    if (loan.error !== undefined) throw warnOfEnd(this.explainIdle(loan.error));
    try {
      await this.endWith('COMMIT');
    } catch (error) {
      if (!(error instanceof EndedByWork || isRefusedByServer(error))) {
        loan.isBroken = true;
        this.tally.onUnknown(this.fence);
        throw unknownWrite(RESOURCE, this.fence, error);
      }
      await loan.rollBack(error);
      if (await this.wasEndedByWork(error)) throw this.ended();
      // A definite failure, such as a deferred constraint: nothing was committed.
      if (stateOf(error) !== ABORTED_STATE) throw error;
      const message = 'postgres answered ROLLBACK to COMMIT: a query of the work had failed';
      throw warnOfEnd(badRequest('work', message));
    }
  }

  /** Rolls back because the work threw `reason`. Resolves with the error that the caller gets. */
  async rollBack(reason: unknown): Promise<unknown> {
    this.explainIdle(reason);
    try {
      await this.endWith('ROLLBACK');
      return reason;
    } catch (error) {
      await this.loan.rollBack(reason);
      if (await this.wasEndedByWork(error)) return this.ended(reason);
      return this.loan.isBroken || stateOf(error) !== ABORTED_STATE ? warnOfEnd(reason) : reason;
    }
  }

  /** Names the idle limit in `error`, if that has closed the connection. Returns the same error. */
  private explainIdle(error: unknown): unknown {
    if (![this.loan.error, error].some((each) => stateOf(each) === IDLE_STATE)) return error;
    const advice = 'postgres ended the transaction because the work was idle; see stallMsMax';
    if (error instanceof Error) Reflect.set(error, 'message', `${error.message} (${advice})`);
    return error;
  }

  private endWith(command: End): Promise<unknown> {
    return isPlainPg(this.loan.client) ? this.endInOneQuery(command) : this.endInSteps(command);
  }

  /**
   * Plain SQL cannot raise an error, so this casts a sentence to a number. A DO block would need a
   * privilege on plpgsql. Two statements take no parameters; the id is a number from the server.
   */
  private endInOneQuery(command: End): Promise<unknown> {
    return this.loan.query(`SELECT (CASE WHEN txid_current_if_assigned() = ${this.id}
      THEN '0' ELSE '${ENDED}' END)::int; ${command}`);
  }

  private async endInSteps(command: End): Promise<void> {
    const { rows } = await this.loan.query(CURRENT_ID);
    if ((rows[0] as { id: string | null }).id !== this.id) throw new EndedByWork();
    await this.loan.query(command);
    const wasCommitted = await this.wasCommitted();
    if (wasCommitted === undefined) throw new Error(`${command} was sent but not confirmed`);
    if (wasCommitted !== (command === 'COMMIT')) throw new EndedByWork();
  }

  /** Judges an error of `endWith`, after the rollback. */
  private async wasEndedByWork(error: unknown): Promise<boolean> {
    if (error instanceof EndedByWork) return true;
    if (stateOf(error) === NOT_A_NUMBER_STATE && String(error).includes(ENDED)) return true;
    // An aborted transaction hides its id, so ask the server whether the guard's was committed.
    return (await this.wasCommitted()) === true;
  }

  /** Undefined if the server does not say. */
  private async wasCommitted(): Promise<boolean | undefined> {
    try {
      const { rows } = await this.loan.query(STATUS, [this.id]);
      return (rows[0] as { status: string }).status === 'committed';
    } catch {
      this.loan.isBroken = true;
      return undefined;
    }
  }

  private ended(cause?: unknown): Error {
    this.tally.onUnknown(this.fence);
    return endedTransaction(RESOURCE, this.fence, cause);
  }
}

/**
 * True if the server reported an error and rolled back. Server errors are recognized by their
 * severity, because a code such as EPIPE looks like a SQLSTATE too. An error that ends the
 * connection may come after the commit record. Severities are localized, so such errors are
 * excluded by SQLSTATE class as well.
 */
function isRefusedByServer(error: unknown): boolean {
  const { code, severity } = Object(error) as { code?: unknown; severity?: unknown };
  if (typeof severity !== 'string' || severity === 'FATAL' || severity === 'PANIC') return false;
  return typeof code === 'string' && !UNDECIDED_STATES.test(code);
}
