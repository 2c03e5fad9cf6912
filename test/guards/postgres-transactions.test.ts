/** No PostgreSQL guard reports success for a transaction that it did not protect. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import pg from 'pg';
import t, { type Test } from 'tap';
import {
  guardTransaction,
  isStaleToken,
  PostgresGuard,
  type RunStatement,
} from '../../src/guards/index.js';
import { testWithOldBuild } from '../model/older-build.js';
import { matchExactly } from '../repo/match-exactly.js';
import { statementsIn } from './guide.js';
import { releasedGuards } from './released-guards.js';
import { addressOf, PostgresServer } from './servers/postgres-server.js';

const PATIENT = { stallMsMax: 600_000 };
const ENDED = { code: 'UNKNOWN_OUTCOME', retryable: false, message: /may have taken effect/ };

const scratch = mkdtempSync(path.join(tmpdir(), 'holdfast-postgres-'));
mkdirSync(path.join(scratch, 'server'));
const server = await PostgresServer.start(path.join(scratch, 'server'));
const pool = new pg.Pool(addressOf(server.port));
t.teardown(async () => {
  await pool.end();
  await server.close();
  rmSync(scratch, { recursive: true, force: true });
});
const guard = new PostgresGuard(pool, PATIENT);
await guard.migrate();
await pool.query('CREATE TABLE notes (name text)');

async function begin(t: Test) {
  const client = new pg.Client(addressOf(server.port));
  client.on('error', () => undefined);
  await client.connect();
  t.teardown(() => client.end());
  await client.query('BEGIN');
  const run: RunStatement = ({ text, values }) => client.query(text, values);
  return { client, run };
}

/** Work that sends these statements, swallows their errors, and then throws `failure`. */
function sending(statements: string, failure?: Error) {
  return async (client: pg.PoolClient) => {
    for (const each of statements.split('; ')) await client.query(each).catch(() => undefined);
    if (failure) throw failure;
  };
}

/** A pool whose connections run each query with `query`, as a wrapper around the driver does. */
function wrapped(
  query: (client: pg.PoolClient, text: string, values: unknown[]) => Promise<unknown>,
) {
  const connect = async () => {
    const client = await pool.connect();
    return {
      query: (text: string, values: unknown[]) => query(client, text, values),
      on: client.on.bind(client),
      off: client.off.bind(client),
      release: client.release,
    } as pg.PoolClient;
  };
  return { connect };
}

const PREPARED = { queryMode: 'extended' };
/** Neither wrapper can run two statements in one query. */
const DRIVERS = {
  pg: pool,
  'prepared statements': wrapped((client, text, values) =>
    client.query({ text, values, ...PREPARED }),
  ),
  'copied rows': wrapped(async (client, text, values) => {
    const { command, rows } = await client.query(text, values);
    return { command, rows: [...rows] };
  }),
};

function testWithEachDriver(
  name: string,
  body: (t: Test, own: PostgresGuard<pg.PoolClient>) => Promise<void>,
) {
  const options = { ...PATIENT, refuseSharedWrites: false }; // both kinds of fence write here
  for (const [driver, source] of Object.entries(DRIVERS)) {
    t.test(`${name}, with ${driver}`, (t) => body(t, new PostgresGuard(source, options)));
  }
}

testWithEachDriver('work is committed, or rolled back with its own error', async (t, own) => {
  await pool.query(
    'DROP TABLE IF EXISTS once; CREATE TABLE once (n int UNIQUE INITIALLY DEFERRED)',
  );
  const [fence, failure] = [{ lock: 'once', token: 1 }, new Error('of the work')];
  await own.transaction(fence, sending('INSERT INTO once VALUES (1)'));
  await t.rejects(own.transaction(fence, sending('INSERT INTO once VALUES (2)', failure)), failure);
  await t.rejects(own.transaction(fence, sending('INSERT INTO once VALUES (1)')), {
    code: '23505',
  });
  t.strictSame((await pool.query('TABLE once')).rows, [{ n: 1 }]);
  matchExactly(t, own.tally, { accepted: 1, unknown: 0 });
});

t.test('a wrapper of any shape is sent one statement at a time', async (t) => {
  const sent: string[] = [];
  const { query: plain } = pg.Client.prototype;
  function query(this: pg.Client, ...args: [string]) {
    sent.push(args[0]);
    return Reflect.apply(plain, this, args);
  }
  class Subclass extends pg.Client {}
  Object.assign(Subclass.prototype, { query });
  const pools = [
    new pg.Pool({ ...addressOf(server.port), Client: Subclass }),
    new pg.Pool(addressOf(server.port)),
  ];
  pools[1]?.on('connect', (client) => Object.assign(client, { query }));
  for (const each of pools) {
    await new PostgresGuard(each, PATIENT).transaction({ lock: 'shapes', token: 1 }, async () => 1);
    await each.end();
  }
  t.equal(sent.filter((text) => text === 'COMMIT').length, 2);
  t.strictSame(
    sent.filter((text) => text.includes(';')),
    [],
  );
});

t.test('a wrapper may change the text of errors and the type of booleans', async (t) => {
  const types = {
    getTypeParser: (oid: number) => (oid === 16 ? (text: string) => Number(text === 't') : String),
  };
  const source = wrapped((client, text, values) =>
    client.query({ text, values, types }).catch((error) => {
      throw Object.assign(error, { message: 'redacted' });
    }),
  );
  const [own, fence] = [new PostgresGuard(source, PATIENT), { lock: 'changed', token: 1 }];
  await t.resolves(own.transaction(fence, sending('SELECT 1')));
  await t.rejects(own.transaction(fence, sending('COMMIT')), ENDED);
});

t.test(
  'a check that the driver gives up on does not hide the end of the transaction',
  async (t) => {
    for (const end of ['COMMIT', 'ROLLBACK']) {
      const source = wrapped(async (client, text, values) => {
        if (text.includes('txid_current_if_assigned')) throw new Error('Query read timeout');
        return client.query(text, values);
      });
      const work = sending(end, new Error('of the work'));
      const call = new PostgresGuard(source, PATIENT).transaction({ lock: 'slow', token: 1 }, work);
      await t.rejects(call, { message: ENDED.message }, end);
    }
  },
);

t.test('the role of a guard needs no privilege on the language plpgsql', async (t) => {
  await pool.query('CREATE ROLE plain LOGIN; REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC');
  await guard.migrate({ grantTo: ['plain'] });
  const restricted = new pg.Pool({ ...addressOf(server.port), user: 'plain' });
  t.teardown(() => restricted.end());
  const own = new PostgresGuard<pg.PoolClient>(restricted, PATIENT);
  const fence = { lock: 'plain', token: 1 };
  await t.resolves(own.transaction(fence, sending('SELECT 1')));
  await t.rejects(own.transaction(fence, sending('COMMIT')), ENDED);
});

t.test('a wrapper that cannot confirm an acknowledged COMMIT gives UNKNOWN_OUTCOME', async (t) => {
  let previous = '';
  const source = wrapped((client, text, values) => {
    const query = previous === 'COMMIT' ? { text: 'SELECT 1 / 0' } : { text, values };
    previous = text;
    return client.query({ ...query, ...PREPARED });
  });
  const call = new PostgresGuard(source, PATIENT).transaction(
    { lock: 'unconfirmed', token: 1 },
    async () => 1,
  );
  await t.rejects(call, { code: 'UNKNOWN_OUTCOME' });
});

testWithEachDriver(
  'work that ends its transaction is an error, whether it returns or throws',
  async (t, own) => {
    const failure = new Error('of the work');
    for (const statements of [
      'BEGIN; COMMIT',
      'BEGIN; SELECT 1 / 0; ROLLBACK',
      "COMMIT; BEGIN; INSERT INTO notes VALUES ('late')",
      "ROLLBACK AND CHAIN; INSERT INTO notes VALUES ('late')",
      'COMMIT; BEGIN; SELECT 1 / 0',
    ]) {
      for (const kind of ['exclusive', 'shared'] as const) {
        const fence = { lock: 'ended', token: 1, kind };
        await t.rejects(own.transaction(fence, sending(statements)), ENDED, statements);
        const error = await own.transaction(fence, sending(statements, failure)).catch((e) => e);
        t.match(error, ENDED);
        t.equal(error.cause, failure);
      }
    }
    t.strictSame((await pool.query('TABLE notes')).rows, [], 'a later transaction is rolled back');
    matchExactly(t, own.tally, { accepted: 0, unknown: 20 });
  },
);

testWithEachDriver('savepoints and failed statements do not count as an end', async (t, own) => {
  const [fence, failure] = [{ lock: 'kept', token: 1 }, new Error('of the work')];
  await t.resolves(own.transaction(fence, sending('SAVEPOINT s; SELECT 1 / 0; ROLLBACK TO s')));
  await t.rejects(own.transaction(fence, sending('SELECT 1 / 0')), { code: 'BAD_REQUEST' });
  for (const statements of ['SELECT 1', 'SELECT 1 / 0']) {
    t.equal(await own.transaction(fence, sending(statements, failure)).catch((e) => e), failure);
  }
});

testWithEachDriver(
  'unawaited work that ends the transaction causes no false result',
  async (t, own) => {
    await pool.query('DROP TABLE IF EXISTS raced; CREATE TABLE raced (late text)');
    for (const late of ['ROLLBACK', 'COMMIT']) {
      let unawaited: Promise<unknown> | undefined;
      const call = own.transaction({ lock: 'raced', token: 1 }, async (client) => {
        await client.query('INSERT INTO raced VALUES ($1)', [late]);
        unawaited = client
          .query('BEGIN')
          .then(() => client.query(late))
          .catch((error) => error.code);
        if (late === 'COMMIT') throw new Error('of the work');
      });
      const told = await call.then(
        () => 'committed',
        (error) => error.code ?? 'rolled back',
      );
      t.equal(await unawaited, 'BAD_REQUEST');
      const { rowCount } = await pool.query('SELECT FROM raced WHERE late = $1', [late]);
      t.strictSame([told, rowCount], [late === 'COMMIT' ? 'rolled back' : 'BAD_REQUEST', 0], late);
    }
  },
);

testWithEachDriver(
  'an error warns of writes if the guard cannot tell who ended the transaction',
  async (t, own) => {
    const run = (statements: string, failure?: Error) =>
      own.transaction({ lock: 'hidden', token: 1 }, sending(statements, failure));
    const breaks = 'COMMIT; SELECT pg_terminate_backend(pg_backend_pid()); SELECT 1';
    await t.rejects(run(breaks), { message: ENDED.message });
    await t.rejects(run(breaks, new Error('of the work')), { message: ENDED.message });
    await t.rejects(run('ROLLBACK; BEGIN; SELECT 1 / 0'), { message: ENDED.message });
  },
);

t.test('admit names guardTransaction for the connection of an ORM', async (t) => {
  const { client } = await begin(t);
  const query = async (text: string, values?: unknown[]) => (await client.query(text, values)).rows;
  for (const given of [{ query }, { execute: query }]) {
    const admitted = guard.admit(given as never, { lock: 'admit', token: 1 });
    await t.rejects(admitted, { code: 'BAD_REQUEST', message: /guardTransaction/ });
  }
});

t.test('guardTransaction holds the mark until the transaction ends', async (t) => {
  const lock = `it's "$1" ? \\ 北京 is stale, 7 was seen`;
  const [first, second, late] = [await begin(t), await begin(t), await begin(t)];
  await first.client.query("SET LOCAL lock_timeout = '7min'");
  const recording: RunStatement = (statement) => {
    t.notMatch(statement.text, '北京', 'the name is a parameter');
    t.equal(statement.strings.length, statement.values.length + 1);
    t.ok(Object.isFrozen(statement.strings) && Object.isFrozen(statement.strings.raw));
    t.equal(statement.sql, statement.text.replace(/\$\d/g, '?'));
    return first.run(statement);
  };
  await guardTransaction({ lock, token: 2 ** 53 - 2 }, recording, PATIENT);
  t.strictSame((await first.client.query('SHOW lock_timeout')).rows, [{ lock_timeout: '7min' }]);
  const impatient = { ...PATIENT, waitMsMax: 20 };
  const waiting = guardTransaction({ lock, token: 2 ** 53 - 1 }, second.run, impatient);
  await t.rejects(waiting, { code: 'OVERLOADED', outcome: 'none' });
  await first.client.query('COMMIT');
  const stale = { code: 'STALE_TOKEN', offered: 1, seen: 2 ** 53 - 2 };
  await t.rejects(guardTransaction({ lock, token: 1 }, late.run, PATIENT), stale);
  await t.rejects(late.client.query('SELECT 1'), { code: '25P02' }, 'nothing can follow');
});

t.test('guardTransaction records a reader', async (t) => {
  const { client, run } = await begin(t);
  await guardTransaction({ lock: 'read', token: 5, kind: 'shared' }, run, PATIENT);
  await client.query('COMMIT');
  matchExactly(t, await guard.mark('read'), { token: 0, sharedToken: 5 });
});

t.test('guardTransaction bounds an idle transaction', async (t) => {
  const { client } = await begin(t);
  const show = "current_setting('idle_in_transaction_session_timeout') AS bound";
  const bounds: string[] = [];
  const run: RunStatement = async ({ text, values }) => {
    const { rows } = await client.query(`SELECT *, ${show} FROM (${text} OFFSET 0) AS s`, values);
    bounds.push(rows[0].bound);
    return rows;
  };
  await guardTransaction({ lock: 'idle', token: 1 }, run, PATIENT);
  t.equal(bounds.at(-1), '10min');
  await client.query('COMMIT');
  t.strictSame((await client.query(`SELECT ${show}`)).rows, [{ bound: '0' }]);
});

t.test('guardTransaction refuses a function that gives it no lasting transaction', async (t) => {
  const { client } = await begin(t);
  const functions: Record<string, RunStatement> = {
    'the pool': ({ text, values }) => pool.query(text, values),
    'a transaction for each statement': ({ text, values }) =>
      client.query(text, values).finally(() => client.query('COMMIT AND CHAIN')),
    'no result': async () => undefined,
    'a query that was only built': async (statement) => ({ statement }),
  };
  for (const [name, run] of Object.entries(functions)) {
    const guarded = guardTransaction({ lock: 'outside', token: 1 }, run, PATIENT);
    await t.rejects(guarded, { code: 'BAD_REQUEST' }, name);
  }
  t.equal((await guard.mark('outside')).token, 0);
});

t.test('guardTransaction refuses a second lease of a lock in one transaction', async (t) => {
  const { run } = await begin(t);
  const check = (lock: string, token: number, kind: 'exclusive' | 'shared' = 'exclusive') =>
    guardTransaction({ lock, token, kind }, run, PATIENT);
  await check('twice', 1, 'shared');
  await check('twice', 2);
  await check('twice', 2);
  await check('twice/other', 3);
  await t.rejects(check('twice', 4), { code: 'BAD_REQUEST', message: /connection of its own/ });
});

t.test('admit refuses a pool through which BEGIN was sent', async (t) => {
  const own = new pg.Pool({ ...addressOf(server.port), max: 1 });
  t.teardown(() => own.end());
  await own.query('BEGIN');
  await t.rejects(guard.admit(own, { lock: 'pool', token: 1 }), { code: 'BAD_REQUEST' });
});

t.test('a stale token is recognized however a library wraps it', async (t) => {
  await guard.raise('wrapped', 43);
  for (const wrap of [
    (cause: Error) => new Error('failed', { cause }),
    (original: Error) => Object.assign(new Error('failed'), { original }),
    ({ message }: Error) => Object.assign(new Error(`Message: \`${message}\``), { code: 'P2010' }),
  ]) {
    const { client } = await begin(t);
    const run: RunStatement = ({ text, values }) =>
      client.query(text, values).catch((error) => Promise.reject(wrap(error)));
    const fence = { lock: 'wrapped', token: 41 };
    const error = await guardTransaction(fence, run, PATIENT).catch((error) => error);
    t.strictSame([isStaleToken(error), error.seen], [true, 43]);
  }
});

t.test("the guide's trigger lets the holder write every row, and nobody else", async (t) => {
  const [protect = ''] = statementsIn('PostgreSQL').filter((each) => each.includes('protect'));
  const [, table, lock = ''] = /'(.+)', '(.+)'/.exec(protect) ?? [];
  t.notMatch(lock, /\/\d+$/, 'it is not the lock of one row');
  await pool.query(`CREATE TABLE ${table} (id int); ${protect}`);
  const insert = `INSERT INTO ${table} VALUES (7), (8)`;
  await t.rejects(pool.query(insert), { code: 'HF002' });
  const { client, run } = await begin(t);
  await guardTransaction({ lock, token: 1 }, run, PATIENT);
  t.equal((await client.query(insert)).rowCount, 2);
});

testWithOldBuild(t, 'the last release’s migration changes nothing after this one', async (t) => {
  const lock = 'mixed';
  const released = new (await releasedGuards()).PostgresGuard(pool, PATIENT);
  const versions = `SELECT oid, xmin::text FROM pg_proc
      WHERE pronamespace = 'holdfast'::regnamespace ORDER BY oid`;
  const before = (await pool.query(versions)).rows;
  await released.migrate();
  t.strictSame((await pool.query(versions)).rows, before);
  await released.transaction({ lock, token: 2 }, async () => undefined);
  const guarded = guardTransaction({ lock, token: 1 }, (await begin(t)).run, PATIENT);
  await t.rejects(guarded, { code: 'STALE_TOKEN', seen: 2 }, 'both use the same mark');
});
