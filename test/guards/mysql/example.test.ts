/** The guide's program runs as written, with mysql2 and a real node, while its holder pauses. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { stateOf } from '../../cluster/harness/process-state.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { projectRoot } from '../../repo/paths.js';
import { FLAVORS, type MysqlServer } from '../servers/mysql-server.js';
import { FIRST_ACCOUNT, LAST_ACCOUNT, SHORT_TTL_MS, stopEverywhere } from '../stops/every-point.js';
import { FRAMINGS } from '../stops/message-proxy.js';
import { commandFor, startHolder } from '../stops/programs.js';
import { example, runScript, startDatabase } from './database.js';

const DRIVER = 'mysql2@3.27.0';
const PROGRAM = example('mysql2/promise');
const FILES = {
  'package.json': '{}',
  'guarded.mjs': PROGRAM,
  'unguarded.mjs': PROGRAM.replace(/.*(holdfast_guard|wait_timeout).*\n/g, ''),
  // Stops the process before the statement that matches PAUSE_BEFORE.
  'pause.mjs': `import mysql from 'mysql2/promise';
    const { prototype } = mysql.PromiseConnection;
    let pattern = process.env.PAUSE_BEFORE;
    for (const name of ['query', 'execute']) {
      const send = prototype[name];
      prototype[name] = function (sql, values) {
        if (pattern && sql.match(pattern)) {
          pattern = '';
          process.kill(process.pid, 'SIGSTOP');
        }
        return send.call(this, sql, values);
      };
    }`,
};

t.setTimeout(0);
const run = promisify(execFile);
const cwd = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-mysql2-'));
t.teardown(() => fs.rmSync(cwd, { recursive: true, force: true }));
for (const [name, text] of Object.entries(FILES)) fs.writeFileSync(path.join(cwd, name), text);
await run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', DRIVER], { cwd });
fs.symlinkSync(projectRoot, path.join(cwd, 'node_modules/holdfast'));
const cluster = await Cluster.start({ test: t, nodes: 1 });

/** Starts a holder and waits until it pauses. The result resumes it and returns what it printed. */
async function pausedHolder(t: Test, server: MysqlServer, file: string, before: string) {
  const env = {
    ...process.env,
    HOLDFAST_ENDPOINTS: cluster.endpointList,
    DATABASE_URL: `mysql://app@127.0.0.1:${server.port}/app`,
    PAUSE_BEFORE: before,
  };
  const running = run(process.execPath, ['--import=./pause.mjs', file], { cwd, env });
  // A holder that has lost its lease ends with an error.
  const ended = running.catch((error: { stdout: string; stderr: string }) => {
    t.comment(/^\w*Error.*/m.exec(error.stderr)?.[0] ?? error.stderr);
    return error;
  });
  t.teardown(() => running.child.kill('SIGKILL'));
  await waitFor('the holder to pause', () => stateOf(running.child.pid ?? 0) === 'T', 90_000);
  return async () => {
    running.child.kill('SIGCONT');
    return (await ended).stdout.trim();
  };
}

/** The first holder pauses until its lease has expired and the second has read the balance. */
async function overlap(t: Test, server: MysqlServer, file: string, before: string) {
  runScript(server, 'UPDATE app.accounts SET balance = 100');
  const resumeFirst = await pausedHolder(t, server, file, before);
  const resumeSecond = await pausedHolder(t, server, file, '^UPDATE');
  const [first, second] = await Promise.all([resumeFirst(), afterFirst(server).then(resumeSecond)]);
  return { first, second, balance: runScript(server, 'SELECT balance FROM app.accounts') };
}

function afterFirst(server: MysqlServer): Promise<boolean> {
  const others = `SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'app'`;
  const isBlocked = () =>
    /TRX HAS BEEN WAITING/.test(runScript(server, 'SHOW ENGINE INNODB STATUS'));
  return waitFor('the first holder to disconnect or to wait for the mark', () => {
    return runScript(server, others) === '1' || isBlocked();
  });
}

/** The example's function, with short limits and without the trigger, which could hide a fault. */
function faultsOf(t: Test, server: MysqlServer): Promise<string[]> {
  const ids = Array.from({ length: LAST_ACCOUNT - FIRST_ACCOUNT }, (_, at) => FIRST_ACCOUNT + at);
  runScript(
    server,
    `INSERT INTO app.accounts VALUES ${ids.map((id) => `(${id}, 0)`)};
    SET GLOBAL innodb_lock_wait_timeout = 1`,
  );
  const source = (role: string, port: number) => `
    process.env.HOLDFAST_ENDPOINTS = '${cluster.endpointList}';
    process.env.DATABASE_URL = 'mysql://app@127.0.0.1:${port}/app';
    ${PROGRAM.split('\ntry {')[0]!.replace('10_000', `${SHORT_TTL_MS}`).replace('= 10', '= 2')}
    export const debit = (id) => deposit(id, '${role}' + id);`;
  return stopEverywhere(t, {
    cluster,
    port: server.port,
    framing: FRAMINGS.mysql,
    begin: 'wait_timeout = 2',
    start: (role, port) => startHolder(t, commandFor(cwd, source(role, port))),
    stored: async (id) =>
      Number(runScript(server, `SELECT balance FROM app.accounts WHERE id = ${id}`)) / 10,
  });
}

const PAUSES = [
  ['before the guard', '.', 'refused: another holder has taken the lock'],
  ['between its read and its write', '^UPDATE', ''],
] as const;

for (const flavor of FLAVORS) {
  await t.test(flavor, { timeout: 0 }, async (t) => {
    const server = await startDatabase(t, flavor);
    for (const [when, before, first] of PAUSES) {
      await t.test(`a holder that pauses ${when} loses no update`, async (t) => {
        const wanted = { first, second: 'deposited 10', balance: '110' };
        t.strictSame(await overlap(t, server, 'guarded.mjs', before), wanted);
        const unguarded = await overlap(t, server, 'unguarded.mjs', before);
        t.strictSame(unguarded, { ...wanted, first: 'deposited 10' }, 'without the guard it does');
      });
    }
    await t.test(
      'each deposit is stored once, wherever its holder stops',
      { timeout: 0 },
      async (t) => {
        t.strictSame(await faultsOf(t, server), []);
      },
    );
  });
}
