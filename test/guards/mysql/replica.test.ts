/** Guarded writes reach a replica in each format of the binary log, and its trigger is safe. */
import t from 'tap';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { FLAVORS, startMysql } from '../servers/mysql-server.js';
import { commit, DEPOSIT, READ, reader, TRIGGER, writer } from './calls.js';
import { connectTo, runScript, startDatabase } from './database.js';
import { checkReusedId, depositWithId } from './reused-id.js';

const ID_MIN = 60;

t.setTimeout(0);
for (const flavor of FLAVORS) {
  await t.test(flavor, { timeout: 0 }, async (t) => {
    const primary = await startDatabase(t, flavor, ['--log-bin=log', '--server-id=1']);
    const replica = await startMysql(t, flavor, ['--server-id=2']);
    runScript(primary, `USE app; ${TRIGGER}`);
    const formats = ['ROW', 'MIXED', 'STATEMENT'];
    for (const format of formats) {
      runScript(primary, `SET GLOBAL binlog_format = ${format}`);
      const holder = connectTo(t, primary, 'app');
      t.equal(await commit(holder, writer(1), DEPOSIT), '', format);
      t.equal(await commit(holder, reader(1), DEPOSIT), 'HF002');
      t.equal(await commit(holder, writer(1), DEPOSIT), '');
    }
    const id = await depositWithId(t, primary, ID_MIN);

    const [change, word, thread] =
      flavor === 'MySQL'
        ? ['REPLICATION SOURCE', 'SOURCE', 'REPLICA']
        : ['MASTER', 'MASTER', 'SLAVE'];
    const settings = ["HOST = '127.0.0.1'", `PORT = ${primary.port}`, "USER = 'root'"];
    const source = settings.map((each) => `${word}_${each}`).join(', ');
    const root = connectTo(t, replica, 'root', 'mysql');
    t.equal(await root.run(`CHANGE ${change} TO ${source}`, `START ${thread}`), '');
    const balance = `${110 + 20 * formats.length}`;
    await waitFor('the replica', async () => (await root.run('USE app', READ)) === balance, 60_000);
    const marks = 'SELECT * FROM app.holdfast_marks';
    t.equal(runScript(replica, marks), runScript(primary, marks));
    t.equal(await root.run(`STOP ${thread}`), '');
    await checkReusedId(t, replica, id);
  });
}
