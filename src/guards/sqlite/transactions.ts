/**
 * The guards' transactions on one SQLite connection. A commit takes several flushes, so the write
 * proxy joins the transactions of its requests into one group.
 *
 * Invariant: nothing that follows from a commit happens before the file has it. For example, a
 * group has raised a mark when the disk fills up. No guard then remembers that token as stored.
 */
import { assert } from '../../collections/assert.js';
import { rollBack, type SqliteDatabase } from './database.js';

interface Group {
  readonly whenStored: (() => void)[];
  isRolledBack: boolean;
}

const BY_DATABASE = new WeakMap<SqliteDatabase, Transactions>();

export class Transactions {
  #group: Group | undefined;

  private constructor(private readonly database: SqliteDatabase) {}

  static of(database: SqliteDatabase): Transactions {
    const transactions = BY_DATABASE.get(database) ?? new Transactions(database);
    BY_DATABASE.set(database, transactions);
    return transactions;
  }

  begin(): void {
    if (this.#group === undefined) this.database.exec('BEGIN IMMEDIATE');
    else assert(!this.#group.isRolledBack, 'a group ends at its first rollback');
  }

  /** `whenStored` must not throw. */
  commit(whenStored: () => void): void {
    if (this.#group === undefined) {
      this.database.exec('COMMIT');
      whenStored();
    } else {
      this.#group.whenStored.push(whenStored);
    }
  }

  /** In a group, this undoes all its transactions. */
  rollBack(reason: unknown): void {
    if (this.#group !== undefined) this.#group.isRolledBack = true;
    rollBack(this.database, reason);
  }

  /**
   * Runs the steps with one commit for all. A step must throw after a rollback. The result is null
   * if a step, the start or the commit has failed, and the group was rolled back.
   */
  together<T>(steps: readonly (() => T)[]): T[] | null {
    assert(this.#group === undefined, 'groups do not nest');
    const group: Group = { whenStored: [], isRolledBack: false };
    let results: T[];
    try {
      this.begin();
      this.#group = group;
      results = steps.map((step) => step());
      assert(!group.isRolledBack, 'a step throws after a rollback');
      this.database.exec('COMMIT');
    } catch (error) {
      // If BEGIN itself failed, any open transaction is the program's, so do not roll it back.
      if (this.#group !== undefined) this.rollBack(error);
      return null;
    } finally {
      this.#group = undefined;
    }
    for (const follow of group.whenStored) follow();
    return results;
  }
}
