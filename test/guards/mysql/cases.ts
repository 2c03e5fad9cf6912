/** The cases that the procedures must pass on both servers, with made-up tokens. */
import type { Test } from 'tap';
import { Prng } from '../../../src/collections/prng.js';
import { judgeFence } from '../../../src/guards/fence.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { testWithOldBuild } from '../../model/older-build.js';
import { documentedBehaviour } from '../behaviour.js';
import type { Flavor, MysqlServer } from '../servers/mysql-server.js';
import { storedMysqlCases } from '../stored/mysql-cases.js';
import { observeBehaviour } from './behaviour.js';
import {
  barrier,
  commit,
  DEPOSIT,
  DROP_TRIGGER,
  MARKS,
  READ,
  RESET,
  reader,
  TRIGGER,
  writer,
} from './calls.js';
import {
  type Connection,
  connectTo,
  example,
  install,
  runScript,
  startDatabase,
} from './database.js';
import { checkReusedId, depositWithId } from './reused-id.js';
import { upgradeFromRelease } from './upgrade.js';

const GREATEST = Number.MAX_SAFE_INTEGER;
const LEVELS = ['READ UNCOMMITTED', 'READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'];
const isolation = (level: string) => `SET SESSION TRANSACTION ISOLATION LEVEL ${level}`;

/** There are no marks, and the balance is 100. All but `root` use the application's account. */
interface Stage extends Record<'root' | 'a' | 'b' | 'c', Connection> {
  readonly server: MysqlServer;
  readonly open: () => Connection;
}

const cases = new Map<string, (t: Test, stage: Stage) => Promise<void>>();

async function untilWaiting(root: Connection, count: number): Promise<void> {
  await waitFor(`${count} transactions to wait for a row`, async () => {
    const status = await root.run('SHOW ENGINE INNODB STATUS');
    return status.match(/TRX HAS BEEN WAITING/g)?.length === count;
  });
}

cases.set('random writers, readers and barriers follow the rule', async (t, { root, a, b }) => {
  const prng = new Prng(7);
  let marks = { token: 0, sharedToken: 0 };
  for (let step = 0; step < 120; step += 1) {
    const token = 1 + Math.floor(step / 2) + prng.below(6);
    const kind = prng.below(2) === 0 ? 'shared' : 'exclusive';
    if (step % 10 === 0) {
      t.equal(await root.run(barrier(token)), '');
      marks = { ...marks, token: Math.max(marks.token, token) };
    } else {
      const wanted = judgeFence(marks, token, kind);
      const call = kind === 'shared' ? reader(token) : writer(token);
      t.equal(await commit(step % 2 ? a : b, call), wanted.isAccepted ? '' : 'HF001', call);
      marks = wanted.marks;
    }
    t.equal(await root.run(MARKS), `${marks.token} ${marks.sharedToken}`);
  }
});

for (const mode of ["''", "'TRADITIONAL,ANSI'"]) {
  cases.set(`bad input is refused with sql_mode ${mode}`, async (t, { root }) => {
    await root.run(`SET sql_mode = ${mode}`);
    for (const call of [writer, reader, barrier]) {
      for (const token of [0, -1, 1.5, GREATEST + 1, 1e30, 'NULL', "''", "'7x'", "'7\\n'"]) {
        t.equal(await commit(root, call(token)), '22023', call(token));
      }
      for (const lock of ['NULL', "''", "REPEAT('é', 257)", "RPAD('x', 513, ' ')"]) {
        t.equal(await commit(root, call(1, lock)), '22023', call(1, lock));
      }
      t.equal(await commit(root, call(1, "x'61ff62'")), '22023', 'a name that is not UTF-8');
      t.equal(await commit(root, call(1, "x'eda0bdedb492'")), '22023', 'surrogates');
    }
    t.equal(await root.run('SELECT COUNT(*) FROM holdfast_marks'), '0');
  });
}

cases.set('the largest tokens and names fit, also in the message', async (t, { a }) => {
  for (const lock of ["REPEAT('x', 512)", "REPEAT('🔒', 128)"]) {
    t.equal(await commit(a, writer(`${GREATEST}e0`, lock)), '');
    const [error] = await a.send('BEGIN', writer(GREATEST - 1, lock), 'ROLLBACK');
    t.match(error, new RegExp(`HF001.*: STALE_TOKEN: token ${GREATEST - 1} is stale, ${GREATEST}`));
  }
});

cases.set('names are compared as UTF-8 bytes', async (t, { a, b }) => {
  for (const [at, name] of ['e', 'E', 'e ', 'e\\0', 'é', '🔒', '🔓', "e'';--"].entries()) {
    t.equal(await commit(a, writer(100 - at, `'${name}'`)), '', name);
  }
  await b.run('SET NAMES latin1', "SET sql_mode = ''");
  t.equal(await commit(b, writer(1, "_latin1 x'e9'")), '22023');
  t.equal(await commit(b, writer(1, "x'c3a9'")), '22023', 'two characters in latin1');
  t.equal(await commit(b, writer(1, "'e'")), 'HF001');
  await b.run('SET NAMES utf8mb3');
  t.equal(
    await commit(b, writer(1, "'🔒'")),
    'HF001',
    'a name gets no second mark through utf8mb3',
  );
});

cases.set('the guard needs a transaction, and leaves none open', async (t, { a, b }) => {
  t.equal(await a.run(writer(9), reader(9), DEPOSIT), '25000 25000');
  t.equal(await b.run(READ), '110');
  t.equal(await a.run('SET autocommit = 0', writer(2), DEPOSIT, 'COMMIT', READ), '120');
});

cases.set('a caller that swallows a refusal cannot write', async (t, { a }) => {
  await commit(a, writer(2));
  t.equal(await commit(a, DEPOSIT, writer(1), DEPOSIT), 'HF001 25006');
  t.equal(await commit(a, writer(0), DEPOSIT), '22023 25006');
  const nested = ['SAVEPOINT s', writer(1), 'ROLLBACK TO s', DEPOSIT];
  t.equal(await commit(a, ...nested), 'HF001 42000 25006');
  t.equal(await a.run('SET autocommit = 0', writer(1), DEPOSIT, 'ROLLBACK'), 'HF001 25006');
  t.equal(await a.run(writer(2), DEPOSIT, 'COMMIT', READ), '110', 'the connection is reusable');
});

cases.set('an accepted call keeps savepoints and leaves no warning', async (t, { a }) => {
  for (const call of [writer(1), reader(2)]) {
    t.equal(await commit(a, 'SAVEPOINT s', call, 'SHOW WARNINGS', 'RELEASE SAVEPOINT s'), '');
  }
});

cases.set('a caller that swallows a lock wait timeout cannot write', async (t, { a, b }) => {
  await a.run('BEGIN', writer(1));
  await b.run('SET innodb_lock_wait_timeout = 1');
  t.equal(await commit(b, writer(2), DEPOSIT), 'HY000 25006');
});

cases.set('a caller that swallows a deadlock cannot write', async (t, { a, b }) => {
  await a.run('BEGIN', writer(1, "'x'"));
  await b.run('BEGIN', writer(1, "'y'"));
  const results = await Promise.all([
    a.run(writer(2, "'y'"), DEPOSIT, 'COMMIT'),
    b.run(writer(2, "'x'"), DEPOSIT, 'COMMIT'),
  ]);
  t.strictSame(results.sort(), ['', '40001 25006']);
});

cases.set('a snapshot from before the last write is refused', async (t, { server, root, a }) => {
  const settings = server.flavor === 'MariaDB' ? ['OFF', 'ON'] : ['OFF'];
  for (const setting of settings) {
    t.equal(await root.run(`DO 0; /*M! SET innodb_snapshot_isolation = ${setting} */`), '');
    for (const first of [READ, writer(1, "'another lock'")]) {
      for (const call of [writer(2), reader(2)]) {
        await root.run('BEGIN', first);
        t.equal(await commit(a, writer(1), DEPOSIT), '');
        t.equal(await root.run(call, DEPOSIT, 'COMMIT'), '40001 25006', `${first}; ${call}`);
      }
    }
  }
  t.match(await commit(root, READ, writer(2), writer(2), reader(2)), /^\d+$/, 'a retry passes');
});

cases.set('a barrier does not hide an old snapshot', async (t, { root, a }) => {
  await root.run('BEGIN', READ);
  await commit(a, writer(1), DEPOSIT);
  t.equal(await root.run(barrier(2), writer(2)), '40001');
});

cases.set('an old snapshot does not hide a reader', async (t, { a, b }) => {
  await a.run('BEGIN', READ);
  await commit(b, reader(2));
  t.equal(await a.run(writer(1)), 'HF001');
});

for (const level of LEVELS) {
  cases.set(`readers overlap, and exclude writers, at ${level}`, async (t, { root, a, b, c }) => {
    for (const each of [a, b, c]) await each.run(isolation(level));
    await root.run(barrier(1));
    t.equal(await a.run('BEGIN', reader(3), READ), '100');
    t.equal(await b.run('BEGIN', reader(2), READ), '100');
    const writing = c.run('BEGIN', writer(4), DEPOSIT);
    await a.run('COMMIT');
    await untilWaiting(root, 1);
    await b.run('COMMIT');
    t.equal(await writing, '');
    const reading = commit(a, reader(5), READ);
    await untilWaiting(root, 1);
    await c.run('COMMIT');
    t.equal(await reading, '110');
  });

  cases.set(`a lock does not block adjacent names at ${level}`, async (t, { a, b }) => {
    for (const each of [a, b]) await each.run(isolation(level), 'SET innodb_lock_wait_timeout = 1');
    for (const [at, call] of [writer, reader, writer].entries()) {
      t.equal(await a.run('BEGIN', call(1, "'m'")), '');
      t.equal(await commit(b, writer(1, `'a${at}'`), writer(1, `'z${9 - at}'`)), '');
      await a.run('COMMIT');
    }
  });
}

cases.set('fifty writers of a new name lose no update', async (t, { root, a, open }) => {
  const work = [`${READ} INTO @read`, 'UPDATE accounts SET balance = @read + 10 WHERE id = 7'];
  const writers = Array.from({ length: 50 }, () => open());
  const tokenOf = (at: number) => 1 + Math.floor(at / 5) + (at % 3);
  for (const level of LEVELS) {
    await Promise.all(writers.map((each) => each.run(isolation(level))));
    await root.run(RESET);
    await a.run('BEGIN', writer(1));
    const racing = writers.map((each, at) => commit(each, writer(tokenOf(at)), ...work));
    await untilWaiting(root, 50);
    await a.run('COMMIT');
    const refused = (await Promise.all(racing)).filter(Boolean);
    t.strictSame(refused, Array(refused.length).fill('HF001 25006'), level);
    t.equal(await root.run(READ, MARKS), `${100 + 10 * (50 - refused.length)} 12 0`, level);
  }
});

cases.set('a first use that rolls back costs at most a retry', async (t, { root, a, b, c }) => {
  await a.run('BEGIN', writer(1));
  const racing = [b, c].map((each) => commit(each, writer(2), DEPOSIT));
  await untilWaiting(root, 2);
  await a.run('ROLLBACK');
  const results = (await Promise.all(racing)).join('');
  t.match(`${results}, ${await a.run(READ)}`, /^(, 120|40001 25006, 110)$/);
});

cases.set('the trigger protects writes after an implicit commit', async (t, { root, a, b }) => {
  t.equal(await root.run(TRIGGER), '');
  t.equal(await a.run(DEPOSIT), 'HF002');
  t.equal(await commit(a, 'SAVEPOINT s', writer(1), 'ROLLBACK TO s', DEPOSIT), 'HF002');
  t.equal(await root.run('BEGIN', writer(1), READ, 'DROP TABLE IF EXISTS missing'), '100');
  await b.run('BEGIN', READ);
  t.equal(await root.run(DEPOSIT), '', 'no other holder has come yet');
  t.equal(await b.run(writer(2), 'ROLLBACK'), '40001');
  t.equal(await commit(b, writer(2), DEPOSIT), '');
  t.equal(await root.run(DEPOSIT), 'HF002');
  await commit(a, reader(3));
  t.equal(await b.run(DEPOSIT), 'HF001');
  await commit(b, writer(4));
  await root.run(barrier(5));
  t.equal(await b.run(DEPOSIT, READ), 'HF001 120');
});

cases.set("the trigger refuses a reader's write, also after a downgrade", async (t, stage) => {
  const { root, a, b } = stage;
  await root.run(TRIGGER);
  t.equal(await commit(a, writer(1), DEPOSIT), '');
  t.equal(await commit(a, reader(1), DEPOSIT), 'HF002');
  t.equal(await a.run(DEPOSIT), 'HF002', 'after its transaction');
  t.equal(await commit(a, writer(1), reader(1), DEPOSIT), 'HF002', 'in one transaction');
  t.equal(await commit(a, reader(1), writer(1), DEPOSIT), '', 'the last call counts');
  t.equal(await commit(a, writer(1), reader(1, "'x'"), DEPOSIT), '', 'a reader of another lock');
  t.equal(await commit(b, reader(2), DEPOSIT), 'HF002');
  t.equal(await commit(a, reader(3), DEPOSIT), 'HF002');
  t.equal(await commit(a, writer(4), DEPOSIT, READ), '140', 'after an upgrade');
});

cases.set("a reader's write gets HF002 whichever reader connected first", async (t, stage) => {
  const { root, a, b } = stage;
  await root.run(TRIGGER);
  const downgrade = async (writing: Connection, other: Connection) => {
    await root.run(RESET);
    t.equal(await commit(writing, writer(1)), '');
    t.equal(await commit(other, reader(2)), '');
    t.equal(await writing.run(DEPOSIT), 'HF001', 'it is not a reader yet');
    t.equal(await commit(writing, reader(3), DEPOSIT), 'HF002');
  };
  await downgrade(a, b);
  await downgrade(b, a);
});

cases.set("the trigger refuses the last writer's id after a restart", async (t, { server }) => {
  runScript(server, `USE app; ${TRIGGER}`);
  await server.restart();
  const id = await depositWithId(t, server, 20);
  await server.restart();
  await checkReusedId(t, server, id);
});

cases.set('the six scenes end as the reference says', async (t, { server }) => {
  t.strictSame(await observeBehaviour(server), documentedBehaviour('MySQL'));
});

cases.set('an idle limit ends the transaction of a paused holder', async (t, { server, a, b }) => {
  const setting = server.flavor === 'MariaDB' ? 'idle_transaction_timeout' : 'wait_timeout';
  await a.run('BEGIN', writer(1), DEPOSIT, `SET SESSION ${setting} = 1`);
  t.equal(await commit(b, writer(2), READ), '100');
  t.equal(await a.run('COMMIT'), 'disconnected');
});

cases.set('a read-only server admits no reader', async (t, { root, a }) => {
  await root.run('SET GLOBAL read_only = 1');
  t.equal(await commit(a, reader(1)), '25006');
  await root.run('SET GLOBAL read_only = 0');
});

cases.set('a second installation keeps marks and grants', async (t, { server, root, a }) => {
  t.equal(await a.run(example('CALL holdfast_guard_shared')), '100');
  t.equal(await root.run(example('CALL holdfast_raise_mark')), '');
  install(server);
  t.equal(await root.run(MARKS), '44 43');
  t.equal(await commit(a, writer(43)), 'HF001');
  t.equal(await a.run('DELETE FROM holdfast_marks', barrier(50)), '42000 42000');
});

cases.set("the guide's query finds settings that can lose a mark", async (t, { root }) => {
  const flush = 'SET GLOBAL innodb_flush_log_at_trx_commit';
  const query = example('AS weakness');
  const found = await root.send(`${flush} = 2`, 'CREATE TABLE m (i INT) ENGINE = MyISAM', query);
  t.strictSame(found, ['innodb_flush_log_at_trx_commit is 0 or 2', 'm does not use InnoDB']);
  t.equal(await root.run(`${flush} = 1`, 'DROP TABLE m', query), '');
});

/** Runs every case as a subtest, on one server. */
export async function testProcedures(t: Test, flavor: Flavor): Promise<void> {
  const server = await startDatabase(t, flavor);
  for (const [name, run] of cases) {
    await t.test(name, async (t) => {
      runScript(server, `USE app; ${DROP_TRIGGER}; ${RESET}`);
      const open = (user = 'app') => connectTo(t, server, user);
      await run(t, { server, open, root: open('root'), a: open(), b: open(), c: open() });
    });
  }
  await t.test('stored marks open', (t) => storedMysqlCases(t, server));
  const name = "the script upgrades the last release's guard while it is in use";
  testWithOldBuild(t, name, (t) => upgradeFromRelease(t, server));
}
