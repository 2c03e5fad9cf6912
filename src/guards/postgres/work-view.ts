/**
 * The connection as the work of a guarded transaction sees it.
 *
 * Invariant: a query of the work reaches the driver only before the guard's COMMIT or ROLLBACK
 * does. For example, `ids.forEach(async …)` returns before its second query. That query would run
 * after the commit, unguarded or in somebody else's transaction, so the view refuses it.
 */
import { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { badRequest } from '../../client/errors.js';
import type { Loan, PostgresClient } from './connection.js';

type Method = (...args: unknown[]) => unknown;
/** Records the end of one query. Further calls do nothing. */
type Finish = (error?: unknown) => void;

/** The guard returns the connection to the pool itself. */
const GUARDS_METHODS: readonly PropertyKey[] = ['release', 'end'];
const ENDED =
  'the work of this guarded transaction has ended, so its connection takes no more queries; ' +
  'await every query inside the work';

export class WorkView<C extends PostgresClient> {
  #hasEnded = false;
  #pending = 0;
  #onIdle: (() => void) | undefined;
  /** The first error after the end of the work, which the work cannot have handled. */
  #lateError: unknown;

  constructor(private readonly loan: Loan<C>) {}

  /** Resolves only if the work, and every query that it has left running, has succeeded. */
  async run<T>(work: (client: C) => Promise<T>): Promise<T> {
    let result: T;
    try {
      result = await work(this.#view());
    } finally {
      this.#hasEnded = true;
    }
    if (this.#pending > 0) {
      const idle = new Promise<void>((resolve) => (this.#onIdle = resolve));
      await this.loan.answerOf(idle, 'a query or cursor that the work has left open did not end');
      // Let code that awaited those queries send its next one, whose refusal prevents the commit.
      await nextTurn();
    }
    if (this.#lateError !== undefined) throw this.#lateError;
    return result;
  }

  #view(): C {
    const query: Method = (...args) => this.#query(args);
    const view: C = new Proxy(this.loan.client, {
      get: (client, name) => {
        if (name === 'query') return query;
        const member: unknown = Reflect.get(client, name);
        if (typeof member !== 'function' || name === 'constructor') return member;
        return (...args: unknown[]) => {
          this.#checkMayCall(name);
          const returned: unknown = Reflect.apply(member, client, args);
          return returned === client ? view : returned;
        };
      },
    });
    return view;
  }

  /** Checks calls of methods other than `query`, since a wrapper's methods may send queries too. */
  #checkMayCall(name: PropertyKey): void {
    if (GUARDS_METHODS.includes(name)) {
      const advice = 'the guard does that after the transaction';
      throw badRequest('work', `the work must not ${String(name)}() its connection; ${advice}`);
    }
    if (this.#hasEnded && !(name in EventEmitter.prototype)) throw this.#refusal();
  }

  /** Takes every form of `pg`: with a promise, with a callback, or an object such as a cursor. */
  #query(args: unknown[]): unknown {
    const config = Object(args[0]) as Record<string, unknown>;
    const isSubmittable = typeof config['submit'] === 'function';
    const at = args.findLastIndex((each) => typeof each === 'function');
    const callback = (at >= 0 ? args[at] : config['callback']) as Method | undefined;
    if (this.#hasEnded) {
      const error = this.#refusal();
      if (typeof callback === 'function') return process.nextTick(callback, error);
      if (isSubmittable) throw error;
      return Promise.reject(error);
    }
    const finish = this.#start();
    try {
      if (isSubmittable) return this.#submit(config, args, finish);
      if (typeof callback !== 'function') return whenSettled(this.#send(args), finish);
      // A callback among the arguments takes precedence over that of the configuration.
      args[at >= 0 ? at : 2] = (error: unknown, ...results: unknown[]) => {
        finish(error);
        return callback(error, ...results);
      };
      return this.#send(args);
    } catch (error) {
      finish();
      throw error;
    }
  }

  /** Sends an object such as a cursor. `pg` ends it by `handleError` or `handleReadyForQuery`. */
  #submit(query: Record<string, unknown>, args: unknown[], finish: Finish): unknown {
    const { handleError, handleReadyForQuery } = query;
    if (typeof handleError !== 'function' || typeof handleReadyForQuery !== 'function') {
      finish();
      return this.#send(args);
    }
    query['handleError'] = (...given: unknown[]) => {
      finish(given[0]);
      return Reflect.apply(handleError, query, given);
    };
    query['handleReadyForQuery'] = (...given: unknown[]) => {
      try {
        return Reflect.apply(handleReadyForQuery, query, given); // it may call handleError
      } finally {
        finish();
      }
    };
    return this.#send(args);
  }

  #send(args: unknown[]): unknown {
    const { client } = this.loan;
    return Reflect.apply(client.query, client, args);
  }

  #start(): Finish {
    let isFinished = false;
    this.#pending += 1;
    return (error) => {
      if (isFinished) return;
      isFinished = true;
      if (this.#hasEnded && error) this.#lateError ??= error;
      this.#pending -= 1;
      if (this.#pending === 0) this.#onIdle?.();
    };
  }

  #refusal(): Error {
    const error = badRequest('work', ENDED);
    this.#lateError ??= error;
    return error;
  }
}

/** Returns a new promise, so that a rejection that the work ignores is still an unhandled one. */
function whenSettled(answer: unknown, finish: Finish): Promise<unknown> {
  return Promise.resolve(answer).then(
    (result) => {
      finish();
      return result;
    },
    (error: unknown) => {
      finish(error);
      throw error;
    },
  );
}
