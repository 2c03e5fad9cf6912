/** Today's script in a database of the last release, whose programs keep running. */
import type { Test } from 'tap';
import { readPage } from '../../docs/markdown.js';
import { fileAt, LAST_RELEASE_COMMIT } from '../../model/older-build.js';
import type { MysqlServer } from '../servers/mysql-server.js';
import { barrier, commit, DEPOSIT, MARKS, READ, reader, TRIGGER, writer } from './calls.js';
import { connectTo, example, install, runScript, SCRIPT } from './database.js';

const STATE = `SELECT * FROM holdfast_marks; SELECT * FROM holdfast_versions; SHOW GRANTS FOR app;
  SELECT routine_name, definer, MD5(routine_definition) FROM information_schema.routines
  WHERE routine_schema = DATABASE() ORDER BY 1`;

function proceduresOf(script: string): string[] {
  return script.match(/^CREATE PROCEDURE IF NOT EXISTS .*?\/\/$/gms)!;
}

export async function upgradeFromRelease(t: Test, server: MysqlServer): Promise<void> {
  const asRoot = (statements: string) => runScript(server, `USE released; ${statements}`);
  runScript(server, 'CREATE DATABASE released');
  install(server, 'released', LAST_RELEASE_COMMIT);
  asRoot(`${example('CREATE TABLE')} ${example('GRANT').replaceAll('app.', '')} ${TRIGGER}
    GRANT SELECT, UPDATE ON accounts TO app`);
  const [holder, former] = [connectTo(t, server, 'app'), connectTo(t, server, 'app')];
  for (const each of [holder, former]) t.equal(await each.run('USE released'), '');
  t.equal(await commit(former, writer(41)), '');
  t.equal(await commit(holder, reader(43)), '');

  const script = readPage(SCRIPT);
  const [before, body] = script.split(/^DELIMITER .*/m);
  let deposits = 0;
  for (const statement of body!.split('//').slice(0, -1)) {
    asRoot(`${before}\nDELIMITER //\n${statement}//`);
    const step = /^(CREATE|DROP).*/m.exec(statement)![0];
    t.match(await commit(former, writer(42), DEPOSIT), /^\w{5} \w{5}$/, `stale, after ${step}`);
    t.match(await former.run(DEPOSIT), /^\w{5}$/, 'unguarded');
    const errors = await commit(holder, writer(44), DEPOSIT);
    if (!step.startsWith('DROP')) t.equal(errors, '', 'the holder passes');
    else t.match(errors, /^42000/, 'a missing procedure fails the call');
    // A holder that was admitted before passes the trigger, which checks its token.
    if (errors === '' || (errors === '42000' && step.includes('admit'))) deposits += 1;
  }
  t.equal(await holder.run(READ), `${100 + 10 * deposits}`);

  install(server, 'released');
  t.equal(asRoot('SELECT MAX(version) FROM holdfast_versions'), '2');
  const upgraded = asRoot(STATE);
  for (const version of [LAST_RELEASE_COMMIT, undefined]) {
    install(server, 'released', version);
    t.equal(asRoot(STATE), upgraded, `the script of ${version ?? 'today'} then changes nothing`);
  }
  t.equal(asRoot(MARKS), '44\t43');
  t.equal(await commit(holder, reader(44), DEPOSIT), 'HF002');
  t.equal(await commit(holder, writer(45), DEPOSIT), '');
  t.equal(asRoot(`${barrier(46)}; ${MARKS}`), '46\t44');

  const released = proceduresOf(fileAt(LAST_RELEASE_COMMIT, SCRIPT));
  const names = released.map((each) => each.slice(0, each.indexOf('(') + 1));
  const edited = proceduresOf(script).filter(
    (each) => names.some((name) => each.startsWith(name)) && !released.includes(each),
  );
  t.strictSame(edited, [], 'the script would not install a change of a released procedure');
}
