/**
 * Checks a token in a transaction that the caller has begun on a connection of `pg`.
 *
 * Invariant: after a stale token, a lost mark or silence, that transaction cannot commit.
 */
import { badRequest, isHoldfastError } from '../../client/errors.js';
import { wrongArgument } from '../arguments.js';
import { type Admission, type Check, checkMark, setLimits } from './check.js';
import { ignoreIdleErrors, type PostgresClient, type Queries, stateOf } from './connection.js';
import { answeredWithin, Silence } from './silence.js';
import type { Timeouts } from './timeouts.js';

const NO_TRANSACTION_STATE = '25P01';
const PG_CLIENT = 'a connection with the query() of pg; with an ORM, use guardTransaction';
/** Fails outside a transaction block. Its lock is the one that every SELECT takes. */
const REQUIRE_TRANSACTION = 'LOCK TABLE holdfast.marks IN ACCESS SHARE MODE';
/** Plain SQL cannot raise an error, so this casts a sentence to a number. */
const ABORT = "SELECT 'holdfast: the mark was lost'::int";

/** Rejects with the driver's error HF001 for a stale token. */
export async function checkInOwnTransaction(
  client: PostgresClient,
  timeouts: Timeouts,
  check: Check,
): Promise<Admission> {
  if (typeof client?.query !== 'function') throw wrongArgument('client', client, PG_CLIENT);
  // Refuse a pool: after `pool.query('BEGIN')`, it could pass the transaction check by chance.
  if ('idleCount' in client) {
    throw badRequest('client', 'admit needs a transaction: send BEGIN on one client of the pool');
  }
  ignoreIdleErrors(client); // the limit on idle time has the server close this connection
  const bounded = boundedQueries(client, timeouts.answerMsMax);
  try {
    const limits = await setLimits(bounded, timeouts);
    await bounded.query(REQUIRE_TRANSACTION);
    return await checkMark(bounded, limits, { ...check, raises: true });
  } catch (error) {
    if (isHoldfastError(error, 'CONFLICT')) await bounded.query(ABORT).catch(() => undefined);
    if (stateOf(error) !== NO_TRANSACTION_STATE) throw error;
    throw badRequest('client', 'admit needs a transaction: send BEGIN on this client first');
  }
}

/** Closes a silent connection, because the caller's ROLLBACK would wait behind the statement. */
function boundedQueries(client: PostgresClient & { end?(): unknown }, limitMs: number): Queries {
  return {
    async query(text, values) {
      const result = await answeredWithin(limitMs, client.query(text, values)).catch((error) => {
        if (error instanceof Silence) Promise.resolve(client.end?.()).catch(() => undefined);
        throw error;
      });
      if (!Array.isArray(result?.rows)) throw wrongArgument('client', client, PG_CLIENT);
      return result;
    },
  };
}
