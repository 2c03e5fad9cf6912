/** Tries the scenes of the reference's table of behaviour on MySQL or MariaDB. */
import type { MysqlServer } from '../servers/mysql-server.js';
import { commit, DEPOSIT, DROP_TRIGGER, READ, RESET, reader, TRIGGER, writer } from './calls.js';
import { Connection, runScript } from './database.js';

/** For each scene, the SQLSTATE of the first error, or `accepted` if the deposit was stored. */
export interface Behaviour {
  readonly staleWrite: string;
  readonly staleRead: string;
  readonly readersWrite: string;
  /** The same transaction once more, with the same token. */
  readonly repeatedCall: string;
  /** A holder's next transaction, after its mark was deleted. */
  readonly lostMark: string;
  /** The next holder's transaction, while the former one is idle in its own. */
  readonly pausedHolder: string;
}

/** `server` comes from `startDatabase`. This resets its marks, and adds the guide's trigger. */
export async function observeBehaviour(server: MysqlServer): Promise<Behaviour> {
  runScript(server, `USE app; ${DROP_TRIGGER}; ${RESET}; ${TRIGGER}`);
  const [holder, other] = [new Connection(server, 'app'), new Connection(server, 'app')];
  const outcomeOf = async (on: Connection, ...statements: string[]): Promise<string> => {
    const before = Number(await on.run(READ));
    const [state = ''] = (await commit(on, ...statements, DEPOSIT)).split(' ');
    const isStored = Number(await on.run(READ)) === before + 10;
    if (isStored) return state === '' ? 'accepted' : `${state}, but stored`;
    return state || 'not stored';
  };
  try {
    await commit(holder, writer(2), DEPOSIT);
    const staleWrite = await outcomeOf(other, writer(1));
    const staleRead = await outcomeOf(other, reader(1));
    const repeatedCall = await outcomeOf(holder, writer(2));
    const readersWrite = await outcomeOf(holder, reader(2));
    runScript(server, 'DELETE FROM app.holdfast_marks');
    const lostMark = await outcomeOf(holder, writer(2));
    await holder.run('BEGIN', writer(2));
    await other.run('SET innodb_lock_wait_timeout = 1');
    const pausedHolder = await outcomeOf(other, writer(3));
    return { staleWrite, staleRead, readersWrite, repeatedCall, lostMark, pausedHolder };
  } finally {
    for (const each of [holder, other]) each.close();
  }
}
