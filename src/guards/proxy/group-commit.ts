/**
 * Stores the changes of one turn of the event loop with one commit.
 *
 * Invariant: a change settles only after the commit that has it, so no write is forwarded before
 * its mark and its record are on disk. Only a failure of that commit fails several changes.
 */
import type { SqliteDatabase } from '../sqlite/database.js';
import { Transactions } from '../sqlite/transactions.js';
import { StaleTokenError } from '../stale-token.js';

interface Change {
  /** Makes the change, and returns the function that settles it. */
  readonly make: () => () => void;
  readonly fail: (error: unknown) => void;
}

export class GroupCommit {
  readonly #transactions: Transactions;
  readonly #waiting: Change[] = [];

  constructor(database: SqliteDatabase) {
    this.#transactions = Transactions.of(database);
  }

  /** `work` must change only the database, because it runs again if its group is undone. */
  run<T>(work: () => T): Promise<T> {
    return new Promise((resolve, fail) => {
      const make = (): (() => void) => {
        try {
          const result = work();
          return () => resolve(result);
        } catch (error) {
          // A refusal has stored its count, and undoes nothing.
          if (error instanceof StaleTokenError) return () => fail(error);
          throw error;
        }
      };
      const isFirst = this.#waiting.push({ make, fail }) === 1;
      if (isFirst) setImmediate(() => this.#commit(this.#waiting.splice(0)));
    });
  }

  #commit(changes: readonly Change[]): void {
    try {
      const steps = changes.map(({ make }) => make);
      const settles =
        changes.length === 1 ? steps.map((make) => make()) : this.#transactions.together(steps);
      if (settles === null) for (const change of changes) this.#commit([change]);
      else for (const settle of settles) settle();
    } catch (error) {
      for (const { fail } of changes) fail(error);
    }
  }
}
