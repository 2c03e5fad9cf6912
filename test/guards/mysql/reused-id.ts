/** What a connection can do that has the last writer's id on another run of the server. */
import type { Test } from 'tap';
import type { MysqlServer } from '../servers/mysql-server.js';
import { commit, DEPOSIT, writer } from './calls.js';
import { connectTo, runScript } from './database.js';

const ID = 'SELECT CONNECTION_ID()';

/** Uses up connection ids, so that the next connection gets `id` if the server is not past it. */
function skipTo(server: MysqlServer, id: number): void {
  while (Number(runScript(server, ID)) < id - 1);
}

/** Deposits with token 1 on a connection whose id is at least `idMin`, and returns that id. */
export async function depositWithId(t: Test, server: MysqlServer, idMin: number): Promise<number> {
  skipTo(server, idMin);
  const holder = connectTo(t, server, 'app');
  t.equal(await commit(holder, writer(1), DEPOSIT), '');
  return Number(await holder.run(ID));
}

export async function checkReusedId(t: Test, server: MysqlServer, id: number): Promise<void> {
  skipTo(server, id);
  const heir = connectTo(t, server, 'app');
  t.equal(await heir.run(ID), `${id}`);
  t.equal(await heir.run(DEPOSIT), 'HF002');
  t.equal(await commit(heir, writer(1, "'another lock'"), DEPOSIT), 'HF002');
  t.equal(await commit(heir, writer(1), DEPOSIT), '');
}
