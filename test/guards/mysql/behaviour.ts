/** Tries the scenes of the reference's table of behaviour on MySQL or MariaDB. */
import type { MysqlServer } from '../servers/mysql-server.js';
import { commit, DEPOSIT, DROP_TRIGGER, READ, RESET, reader, TRIGGER, writer } from './calls.js';
import { Connection, runScript } from './database.js';

/** `server` comes from `startDatabase`. This resets its marks, and adds the guide's trigger. */
export async function observeBehaviour(server: MysqlServer): Promise<Record<string, string>> {
  runScript(server, `USE app; ${DROP_TRIGGER}; ${RESET}; ${TRIGGER}`);
  const [holder, other] = [new Connection(server, 'app'), new Connection(server, 'app')];
  const outcomeOf = async (on: Connection, ...statements: string[]): Promise<string> => {
    const before = Number(await on.run(READ));
    const [state = ''] = (await commit(on, ...statements, DEPOSIT)).split(' ');
    const isStored = Number(await on.run(READ)) === before + 10;
    if (isStored) return state === '' ? 'passes' : `${state}, but stored`;
    return state || 'not stored';
  };
  try {
    await commit(holder, writer(2), DEPOSIT);
    const staleWrite = await outcomeOf(other, writer(1));
    const staleRead = await outcomeOf(other, reader(1));
    // A transaction belongs to its connection, so only a COMMIT can come again.
    const balance = await holder.run(READ);
    await other.run('COMMIT');
    await holder.run('COMMIT');
    const isRepeated = (await holder.run(READ)) !== balance;
    const readersWrite = await outcomeOf(holder, reader(2));
    runScript(server, 'DELETE FROM app.holdfast_marks');
    const lostMark = await outcomeOf(holder, writer(2));
    await holder.run('BEGIN', writer(2));
    await other.run('SET innodb_lock_wait_timeout = 1');
    const pausedHolder = await outcomeOf(other, writer(3));
    return {
      'a stale write': staleWrite,
      'a stale read': staleRead,
      "a reader's write": readersWrite,
      'a repeated call': isRepeated ? 'runs twice' : 'runs once',
      'a lost mark': lostMark,
      'a paused holder': pausedHolder === 'HY000' ? 'blocks' : pausedHolder,
    };
  } finally {
    for (const each of [holder, other]) each.close();
  }
}
