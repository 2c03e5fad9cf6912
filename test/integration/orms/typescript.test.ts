/** The TypeScript examples of "Guard recipes", with the real libraries from npm. */
import fs from 'node:fs';
import t from 'tap';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { SHORT_IDLE_MS, SHORT_WAIT_MS } from '../../guards/stops/every-point.js';
import { commandFor } from '../../guards/stops/programs.js';
import { projectFile, projectRoot } from '../../repo/paths.js';
import { run } from '../package/project.js';
import { account, db, endIdleTransaction, teardown } from './database.js';
import {
  attachTrigger,
  codeUnder,
  type Example,
  edited,
  faultsOf,
  INSERT_KEY,
  scenario,
  start,
  testExample,
} from './scenarios.js';

const ODD_NAME = `it's "a" ? $1 :b \\? \\ größe 锁`;
const BARRIER = 5_000_000_000_000_000;
const AWAIT_SIGNAL = `if (id === 7) await new Promise((resolve) => {
  process.once('SIGUSR2', resolve);
  process.stdout.write('awaiting the signal\\n');
});`;

const project = teardown.directory();
fs.cpSync(projectFile('test/integration/orms/typescript'), project, { recursive: true });
await run(project, ['npm', 'install', '--ignore-scripts', '--no-audit', '--no-fund']);
fs.symlinkSync(projectRoot, `${project}/node_modules/holdfast`);
// Prisma would look for updates, and download an engine that only migrations use.
const offline = { CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: '/bin/false' };
await run(project, ['node_modules/.bin/prisma', 'generate'], offline);

async function build(text: string, url: string): Promise<string[]> {
  return commandFor(project, text.replace('postgres://localhost/app', url));
}

/** `rows` runs the statement KEY in the transaction, and gives its rows. */
function exampleOf(name: string, begin: string, rows: string): Example {
  const text = codeUnder('TypeScript') + codeUnder(name);
  const key = `${JSON.stringify(INSERT_KEY)}.replace('ID', id)`;
  const skipIfDone = `if (${rows.replace('KEY', key)}.length === 0) return;`;
  const limits = `{ stallMsMax: ${SHORT_IDLE_MS}, waitMsMax: ${SHORT_WAIT_MS} }`;
  const shorten = [/(await guardTransaction\(.*?)\);/, `$1, ${limits});`] as const;
  return {
    name,
    begin,
    text,
    guard: /(await guardTransaction\(.*)\);/,
    skipIfDone,
    shorten,
    build,
  };
}

const drizzle = exampleOf('Drizzle', 'begin', '(await tx.execute(KEY)).rows');
const knex = exampleOf('Knex', 'BEGIN', '(await tx.raw(KEY)).rows');
const postgresJs = exampleOf('postgres.js', 'begin', '(await tx.unsafe(KEY))');
const examples = [
  exampleOf('Prisma', 'BEGIN', '(await tx.$queryRawUnsafe(KEY))'),
  drizzle,
  knex,
  exampleOf('Kysely', 'begin', '(await sql.raw(KEY).execute(tx)).rows'),
  exampleOf('TypeORM', 'START TRANSACTION', '(await tx.query(KEY))'),
  exampleOf('Sequelize', 'START TRANSACTION', '(await db.query(KEY, { transaction: tx }))[0]'),
  postgresJs,
];
const { text: retry } = codeBlocks(readPage('docs/guide/guard-recipes.md')).find(({ text }) =>
  text.includes('debitOnce'),
)!;

// This also compiles Prisma's generated client.
for (const { name, text } of examples) fs.writeFileSync(`${project}/${name}.ts`, text);
fs.writeFileSync(`${project}/retry.ts`, knex.text + retry);
const tsc = [process.execPath, projectFile('node_modules/typescript/bin/tsc')];
t.equal(await run(project, tsc).catch(String), '', 'the examples pass the type checker');

for (const example of examples) {
  const { name, guard } = example;
  testExample(example);

  scenario(`${name}: an ended transaction does not continue on a new connection`, async (t) => {
    const holder = await start(t, edited(example, /await .*- 10/, `${AWAIT_SIGNAL} $&`));
    const result = holder.debit(7);
    await holder.prints('awaiting the signal');
    await endIdleTransaction();
    // Concurrent work makes the pool open all its connections, and reopen the closed one.
    const others = Array.from({ length: 20 }, (_, index) => holder.debit(8 + index));
    t.strictSame(new Set(await Promise.all(others)), new Set(['ok']));
    holder.signal('SIGUSR2');
    t.match(await result, /^failed/);
    t.equal(await holder.debit(8), 'ok');
    t.strictSame(await account(), { balance: 100, updates: 0 });
  });

  scenario(`${name}: a transaction that is ended before its commit fails`, async (t) => {
    const holder = await start(t, edited(example, /- 10.*/, `$& ${AWAIT_SIGNAL}`));
    const result = holder.debit(7);
    await holder.prints('awaiting the signal');
    await endIdleTransaction();
    holder.signal('SIGUSR2');
    t.match(await result, /^failed/);
    t.equal(await holder.debit(8), 'ok');
    t.strictSame(await account(), { balance: 100, updates: 0 });
  });

  scenario(`${name}: the guard refuses the pool`, async (t) => {
    const pool = name === 'Sequelize' ? 'null' : 'db';
    const holder = await start(t, edited(example, /(?<=guardTransaction\(.*)\btx\b/, pool));
    t.match(await holder.debit(7), /^failed: BAD_REQUEST .*needs a transaction/);
    t.strictSame((await db.query('SELECT * FROM holdfast.marks')).rows, []);
  });

  scenario(`${name}: a lock's name may contain quotes and placeholders`, async (t) => {
    const holder = await start(t, edited(example, /`accounts.*?`/, JSON.stringify(ODD_NAME)));
    t.equal(await holder.debit(7), 'ok');
    await db.query('SELECT holdfast.raise_mark($1, $2)', [ODD_NAME, BARRIER]);
    t.equal(await holder.debit(7), `stale ${BARRIER}`);
    t.strictSame(await account(), { balance: 90, updates: 1 });
  });

  scenario(`${name}: the guard waits for a locked mark only for waitMsMax`, async (t) => {
    const holder = await start(t, edited(example, guard, '$1, { waitMsMax: 200 });'));
    await db.query("BEGIN; SELECT holdfast.guard('accounts/7', 1)");
    t.match(await holder.debit(7), /^failed: OVERLOADED .* 200 ms/);
    await db.query('ROLLBACK');
    t.equal(await holder.debit(7), 'ok');
  });
}

for (const [end, work] of [
  ['commits', 'tx.execute(sql`SELECT 1`)'],
  ['rolls back', 'tx.rollback()'],
]) {
  scenario(`PostgresGuard.transaction rejects if Drizzle ${end} inside it`, async (t) => {
    const debit = `import { PostgresGuard } from 'holdfast/guards';
      export const debit = () => client.withLock('accounts/7', (lease) =>
        new PostgresGuard(pool).transaction(fenceOf(lease), (connection) =>
          drizzle(connection).transaction(async (tx) => ${work}).catch(() => {})));`;
    const holder = await start(t, edited(drizzle, /export const debit.*/s, debit));
    t.match(await holder.debit(7), /^failed: UNKNOWN_OUTCOME /);
  });
}

scenario("the page's retry stores each debit once, wherever it stops", async (t) => {
  const debit = 'export const debit = (id) => debitOnce(id, [process.pid, id].join());';
  const example = edited(knex, /export const debit.*/s, retry + debit);
  t.strictSame(await faultsOf(t, edited(example, ...knex.shorten)), []);
});

for (const hasTrigger of [false, true]) {
  const fate = hasTrigger ? 'is refused by the trigger' : 'is stored without the trigger';
  scenario(`postgres.js 3.4: a write on a new connection ${fate}`, async (t) => {
    if (hasTrigger) await attachTrigger();
    const survives = "process.on('uncaughtException', () => {}); import postgres from 'postgres-3'";
    const old = edited(postgresJs, "import postgres from 'postgres'", survives);
    const told = `${AWAIT_SIGNAL} $&.then(() => 'stored', (error) => error.code)
      .then((outcome) => console.log('the write of', id, outcome))`;
    const holder = await start(t, edited(old, /await tx`UPDATE.*`/, told));
    void holder.debit(7);
    await holder.prints('awaiting the signal');
    await endIdleTransaction();
    await Promise.all(Array.from({ length: 20 }, (_, index) => holder.debit(8 + index)));
    const outcome = holder.prints('the write of 7 ');
    holder.signal('SIGUSR2');
    t.equal(await outcome, hasTrigger ? 'HF002' : 'stored');
    t.equal((await account()).updates, hasTrigger ? 0 : 1);
  });
}

scenario('Drizzle: a second transaction on the same pg.Client is refused', async (t) => {
  await attachTrigger();
  const single = 'const one = new pg.Client(url); await one.connect(); const db = drizzle(one);';
  const debit = `const write = (token, meanwhile) => db.transaction(async (tx) => {
      const run = ({ strings, values }) => tx.execute(sql(strings, ...values));
      await guardTransaction({ lock: 'accounts/7', token }, run);
      await meanwhile?.();
      await tx.update(accounts).set({ balance: token }).where(eq(accounts.id, 7));
    });
    export const debit = () =>
      write(1, () => write(2).catch((e) => console.log('second:', e.code)));`;
  const holder = await start(t, edited(drizzle, /const db = .*/s, single + debit));
  const second = holder.prints('second: ');
  t.match(await holder.debit(7), /^failed/);
  t.equal(await second, 'BAD_REQUEST');
  t.strictSame(await account(), { balance: 100, updates: 0 });
});

scenario('Slonik accepts the statement as a template', async (t) => {
  const text = `${codeUnder('TypeScript')} import { createPool, sql } from 'slonik';
    const db = await createPool(url);
    export const debit = (id) => locked(id, (lease) => db.transaction((tx) =>
      guardTransaction(fenceOf(lease), ({ strings, values }) =>
        tx.query(sql.unsafe(strings, ...values)))));`;
  const holder = await start(t, { ...knex, text });
  t.equal(await holder.debit(7), 'ok');
  await db.query('SELECT holdfast.raise_mark($1, $2)', ['accounts/7', BARRIER]);
  t.equal(await holder.debit(7), `stale ${BARRIER}`);
});
