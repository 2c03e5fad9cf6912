/**
 * What the PostgreSQL guard needs of a driver, and how it borrows a connection from a pool so that
 * a broken connection ends the call, not the process.
 * A connection whose state is in doubt is destroyed instead of being reused.
 */
import { EventEmitter } from 'node:events';
import { badRequest, suppress } from '../../client/errors.js';
import { answeredWithin, Silence } from './silence.js';

const NO_CONNECTION = 'the pool gave no connection to postgres';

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

/** The part of a connection that the guard's own statements need. */
export type Queries = Pick<PostgresClient, 'query'>;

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
  #silence: Silence | undefined;

  readonly onError = (error: Error): void => {
    this.isBroken = true;
    this.error ??= error;
  };

  constructor(
    readonly client: C,
    readonly answerMsMax: number,
  ) {
    client.on('error', this.onError);
  }

  /** Runs one of the guard's own statements. After a Silence, nothing more is sent. */
  async query(text: string, values?: unknown[]): Promise<PostgresResult> {
    if (this.#silence !== undefined) throw this.#silence;
    return this.answerOf(this.client.query(text, values));
  }

  /** Waits for something that the server must answer. Rejects with Silence if it does not. */
  async answerOf<T>(answer: Promise<T>, what?: string): Promise<T> {
    try {
      return await answeredWithin(this.answerMsMax, answer, what);
    } catch (error) {
      if (error instanceof Silence) {
        this.isBroken = true;
        this.#silence = error;
      }
      throw error;
    }
  }

  /**
   * Rolls back because of the error `reason`. If that fails, the failure is attached to `reason`.
   */
  async rollBack(reason: unknown): Promise<void> {
    try {
      await this.query('ROLLBACK');
    } catch (error) {
      this.isBroken = true; // the server rolls back when the connection is destroyed
      if (error !== reason) suppress(reason, error);
    }
  }
}

/** Runs `use` with a pooled connection, and releases the connection afterwards. */
export async function withLoan<C extends PostgresClient, T>(
  pool: PostgresPool<C>,
  answerMsMax: number,
  use: (loan: Loan<C>) => Promise<T>,
): Promise<T> {
  const connecting = Promise.resolve(pool.connect());
  const client = await answeredWithin(answerMsMax, connecting, NO_CONNECTION).catch((error) => {
    connecting.then((late) => late.release()).catch(ignore); // the caller has its error by then
    throw error;
  });
  if (typeof client?.release !== 'function') {
    throw badRequest('pool', 'pool.connect() gave no connection with release(): pass a pg.Pool');
  }
  const loan = new Loan<C>(client, answerMsMax);
  try {
    return await use(loan);
  } finally {
    client.off('error', loan.onError);
    client.release(loan.isBroken);
  }
}

/**
 * `pg.Pool` emits 'error' when an idle connection breaks, which ends the process if nobody listens.
 * The pool has dropped that connection by then, so there is nothing else to do. A connection does
 * the same, and then rejects its next query.
 */
export function ignoreIdleErrors(source: object): void {
  if (!(source instanceof EventEmitter) || source.listeners('error').includes(ignore)) return;
  source.on('error', ignore);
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

export async function hasRows(client: Queries, text: string): Promise<boolean> {
  return (await client.query(text)).rows.length > 0;
}
