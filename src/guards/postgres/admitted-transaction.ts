/**
 * Ends a transaction that has passed the check, after the caller's work.
 *
 * Invariant: success is reported only for a COMMIT of the transaction that locked the mark. The tag
 * of the reply does not show that. For example, an ORM sends BEGIN and COMMIT inside the work.
 * PostgreSQL ignores that BEGIN, so the COMMIT frees the mark, and it still answers the guard's own
 * COMMIT with the tag COMMIT. The transaction's id is therefore compared first. That is part of the
 * same query, because a statement that the work did not await could otherwise come in between. If
 * the driver allows only one statement in a query, the guard asks afterwards whether the
 * transaction with that id was committed.
 */
import { badRequest } from '../../client/errors.js';
import type { Fence } from '../fence.js';
import { endedTransaction, unknownWrite, warnOfEnd } from '../stale-token.js';
import type { Tally } from '../tally.js';
import { type Loan, type PostgresClient, stateOf } from './connection.js';

const RESOURCE = 'postgres';
/** A statement has failed, and the transaction accepts only its end. */
const ABORTED_STATE = '25P02';
/**
 * SQLSTATEs after which a commit's outcome is unknown: the classes for connection, resource,
 * operator, system and internal errors, and statement_completion_unknown.
 */
const UNDECIDED_STATES = /^(08|53|57|58|XX|40003)/;
const NOT_A_NUMBER_STATE = '22P02';
const ENDED = 'holdfast: the guarded transaction has ended';
const WAS_COMMITTED = "SELECT txid_status($1) = 'committed' AS was_committed";

/**
 * A statement that fails unless the current transaction has this id. Plain SQL cannot raise an
 * error, so it casts a sentence to a number. A DO block would need a privilege on plpgsql.
 */
function requireTransaction(id: string): string {
  return `SELECT (CASE WHEN txid_current_if_assigned() = ${id} THEN '0' ELSE '${ENDED}' END)::int`;
}

/**
 * False for a driver, or a wrapper around one, that prepares every query or expects a single
 * result. Call it outside a transaction, which the refusal would abort.
 */
export async function acceptsTwoStatements(client: PostgresClient): Promise<boolean> {
  try {
    const results: unknown = await client.query('SELECT 1; SELECT 2');
    return Array.isArray(results) && results.length === 2;
  } catch {
    return false;
  }
}

class UnconfirmedEnd extends Error {
  constructor(command: string) {
    super(`postgres did not confirm that the guard's ${command} ended the guarded transaction`);
  }
}

export class AdmittedTransaction {
  /** @param id the result of txid_current() at the check */
  constructor(
    private readonly loan: Loan<PostgresClient>,
    private readonly id: string,
    private readonly fence: Required<Fence>,
    private readonly tally: Tally,
    private readonly acceptsTwoStatements: boolean,
  ) {}

  /** Commits after work that has returned. */
  async commit(): Promise<void> {
    const { loan } = this;
    // The connection broke before COMMIT was sent, so the server rolls back.
    if (loan.error !== undefined) throw warnOfEnd(loan.error);
    try {
      await this.endWith('COMMIT');
    } catch (error) {
      if (!isRefusedByServer(error)) {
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
    try {
      await this.endWith('ROLLBACK');
      return reason;
    } catch (error) {
      await this.loan.rollBack(reason);
      if (await this.wasEndedByWork(error)) return this.ended(reason);
      return this.loan.isBroken ? warnOfEnd(reason) : reason;
    }
  }

  private async endWith(command: 'COMMIT' | 'ROLLBACK'): Promise<void> {
    const { client } = this.loan;
    if (this.acceptsTwoStatements) {
      // Such a query takes no parameters. The id is a number from the server.
      await client.query(`${requireTransaction(this.id)}; ${command}`);
      return;
    }
    await client.query(requireTransaction('$1'), [this.id]);
    await client.query(command);
    if ((await this.wasCommitted()) !== (command === 'COMMIT')) throw new UnconfirmedEnd(command);
  }

  /** Judges an error of `endWith`, after the rollback. */
  private async wasEndedByWork(error: unknown): Promise<boolean> {
    if (error instanceof UnconfirmedEnd) return true;
    if (stateOf(error) === NOT_A_NUMBER_STATE) return String(error).includes(ENDED);
    // An aborted transaction does not tell its id, but now the fate of ours is known.
    return stateOf(error) === ABORTED_STATE && (await this.wasCommitted()) === true;
  }

  /** Undefined if the server does not say. */
  private async wasCommitted(): Promise<boolean | undefined> {
    try {
      const { rows } = await this.loan.client.query(WAS_COMMITTED, [this.id]);
      return (rows[0] as { was_committed: boolean }).was_committed;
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
