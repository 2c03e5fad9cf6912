/**
 * What the PostgreSQL guard needs of a driver, and how it borrows a connection from a pool so that
 * a broken connection ends the call, not the process.
 * A connection whose state is in doubt is destroyed instead of being reused.
 */
import { EventEmitter } from 'node:events';
import { badRequest, suppress } from '../../client/errors.js';

/** The subset of a `pg` query result that the guard uses. */
export interface PostgresResult {
  readonly rows: readonly unknown[];
  /** Command tag, such as COMMIT. */
  readonly command: string;
}

/** A connection, such as a `pg.Client`. */
export interface PostgresClient {
  query(text: string, values?: unknown[]): Promise<PostgresResult>;
  on(event: 'error', onError: (error: Error) => void): unknown;
  off(event: 'error', onError: (error: Error) => void): unknown;
}

/** A connection pool, such as a `pg.Pool`. */
export interface PostgresPool<C extends PostgresClient = PostgresClient> {
  connect(): Promise<C & { release(destroy?: boolean): void }>;
}

/**
 * A checked-out connection. The server closes it if a paused process holds it too long. The driver
 * reports that as an 'error' event, which would end the process without a listener.
 */
export class Loan<C extends PostgresClient> {
  isBroken = false;
  error: Error | undefined;

  readonly onError = (error: Error): void => {
    this.isBroken = true;
    this.error ??= error;
  };

  constructor(readonly client: C) {
    client.on('error', this.onError);
  }

  /**
   * Rolls back because of the error `reason`. If that fails, the failure is attached to `reason`.
   */
  async rollBack(reason: unknown): Promise<void> {
    try {
      await this.client.query('ROLLBACK');
    } catch (error) {
      this.isBroken = true; // the server rolls back when the connection is destroyed
      suppress(reason, error);
    }
  }
}

/** Runs `use` with a pooled connection, and releases the connection afterwards. */
export async function withLoan<C extends PostgresClient, T>(
  pool: PostgresPool<C>,
  use: (loan: Loan<C>) => Promise<T>,
): Promise<T> {
  const client = await pool.connect();
  if (typeof client?.release !== 'function') {
    throw badRequest('pool', 'pool.connect() gave no connection with release(): pass a pg.Pool');
  }
  const loan = new Loan<C>(client);
  try {
    return await use(loan);
  } finally {
    client.off('error', loan.onError);
    client.release(loan.isBroken);
  }
}

/**
 * `pg.Pool` emits 'error' when an idle connection breaks, which ends the process if nobody listens.
 * The pool has dropped that connection by then, so there is nothing else to do.
 */
export function ignoreIdleErrors(pool: object): void {
  if (!(pool instanceof EventEmitter) || pool.listeners('error').includes(ignore)) return;
  pool.on('error', ignore);
}

function ignore(): void {
  // See ignoreIdleErrors.
}

/**
 * True for a `pg.Client` whose `query` nobody has replaced, in the object, a subclass or the class
 * itself. `pg` is not imported, because the program brings its own copy.
 */
export function isPlainPg(client: PostgresClient): boolean {
  const methods = Object(Object.getPrototypeOf(client));
  const isOfClass = client.query === methods.query && client.query.name === 'query';
  return isOfClass && Object.hasOwn(methods, 'escapeLiteral');
}

/** The SQLSTATE of a driver's error. */
export function stateOf(error: unknown): unknown {
  return Reflect.get(Object(error), 'code');
}
