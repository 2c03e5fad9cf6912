/** The Python examples of "Guard recipes", with the real libraries from PyPI. */
import fs from 'node:fs';
import { SHORT_WAIT_MS } from '../../guards/stops/every-point.js';
import { projectFile } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { run } from '../package/project.js';
import { account, db, teardown } from './database.js';
import {
  codeUnder,
  type Example,
  edited,
  INSERT_KEY,
  LOST_UPDATE,
  scenario,
  start,
  testExample,
} from './scenarios.js';

const SOURCES = projectFile('test/integration/orms/python');
const venv = teardown.directory();
const python = `${venv}/bin/python`;
await run(venv, [toolPath('python3.14'), '-m', 'venv', '.']);
await run(SOURCES, [python, '-m', 'pip', 'install', '--no-deps', '-r', 'requirements.txt']);

/** The `settings` go to the function `prepare` of the library's package. */
function exampleOf(name: string, ...settings: string[]): Example {
  const build = async (text: string, url: string) => {
    const [project, app] = [teardown.directory(), `${name.toLowerCase()}_app`];
    fs.cpSync(SOURCES, project, { recursive: true });
    fs.symlinkSync(projectFile('src/clients/python/holdfast'), `${project}/holdfast`);
    fs.writeFileSync(`${project}/${app}/example.py`, text);
    return [python, '-B', `${project}/holder.py`, app, url, ...settings];
  };
  const key = `f"${INSERT_KEY.replace('ID', '{account_id}')}"`;
  const skipIfDone =
    name === 'Django'
      ? `\n                if not cursor.execute(${key}).fetchone(): return`
      : `\n            if not session.connection().exec_driver_sql(${key}).first(): return`;
  const shorten = [', lease)', `, lease, wait=${SHORT_WAIT_MS / 1_000})`] as const;
  const guard = { guard: /guard\(.*/, withoutGuard: 'pass', skipIfDone, shorten };
  return { name, text: codeUnder(name), ...guard, begin: 'BEGIN', build };
}

const sqlalchemy = exampleOf('SQLAlchemy', 'psycopg');
testExample(sqlalchemy);
testExample(exampleOf('Django'));

for (const [rule, example, expected] of [
  ['is read again after expire_all', sqlalchemy, { balance: 80, updates: 2 }],
  ['loses an update otherwise', edited(sqlalchemy, 'session.expire_all()', ''), LOST_UPDATE],
] as const) {
  scenario(`SQLAlchemy: an object from before the acquire ${rule}`, async (t) => {
    const holders = [await start(t, example), await start(t, example, 'rival')];
    for (const holder of holders) t.equal(await holder.debit(7), 'ok');
    t.strictSame(await account(), expected);
  });
}

scenario('SQLAlchemy on pg8000: a stale token raises StaleToken', async (t) => {
  const holder = await start(t, exampleOf('SQLAlchemy', 'pg8000'));
  t.equal(await holder.debit(7), 'ok');
  await db.query("SELECT holdfast.raise_mark('accounts/7', 5000000000000000)");
  t.equal(await holder.debit(7), 'stale');
  t.strictSame(await account(), { balance: 90, updates: 1 });
});

scenario('SQLAlchemy on pg8000: autocommit raises BadRequest', async (t) => {
  const holder = await start(t, exampleOf('SQLAlchemy', 'pg8000', 'AUTOCOMMIT'));
  t.match(await holder.debit(7), /^failed: BadRequest.*needs a transaction/);
  t.strictSame(await account(), { balance: 100, updates: 0 });
});

for (const [rule, edit, expected] of [
  ['is not read', '.using(primary).get', { balance: 80, updates: 2 }],
  ['loses an update if the router may choose it', '.get', LOST_UPDATE],
] as const) {
  scenario(`Django: a replica that lags ${rule}`, async (t) => {
    await db.query(`DROP SCHEMA IF EXISTS replica CASCADE; CREATE SCHEMA AUTHORIZATION holder;
      ALTER SCHEMA holder RENAME TO replica; CREATE TABLE replica.accounts AS TABLE accounts;
      GRANT SELECT ON replica.accounts TO holder`);
    const example = exampleOf('Django', 'replica');
    const text = example.text.replace('.using(primary).get', edit);
    const holder = await start(t, { ...example, text });
    t.strictSame([await holder.debit(7), await holder.debit(7)], ['ok', 'ok']);
    t.strictSame(await account(), expected);
  });
}
