/**
 * Stores the changes of one turn of the event loop with one commit.
 *
 * Invariant: a change settles only after the commit that has it, so no write is forwarded before
 * its mark and its record are on disk. After a group has failed, each change is tried alone.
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
          // A stale token fails only its own change. The group commits, with the refusal count.
          if (error instanceof StaleTokenError) return () => fail(error);
          throw error;
        }
      };
      const isFirst = this.#waiting.push({ make, fail }) === 1;
      if (isFirst) setImmediate(() => this.#commit(this.#waiting.splice(0)));
    });
  }

  #commit(changes: readonly Change[]): void {
    const steps = changes.map(({ make }) => make);
    const settles = changes.length > 1 ? this.#transactions.together(steps) : null;
    if (settles === null) changes.forEach(commitAlone);
    else for (const settle of settles) settle();
  }
}

function commitAlone({ make, fail }: Change): void {
  try {
    make()();
  } catch (error) {
    fail(error);
  }
}
