/** The file of profiles as people save it, and as several commands change it. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import { withProfile } from '../../../src/cli/profiles/with-profile.js';
import type { CommandInput } from '../../../src/ops/terminal/command.js';
import { tryKernelLock } from '../../../src/storage/log/kernel-lock.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { inUtf16 } from '../../repo/in-utf16.js';

const home = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-profiles-'));
const directory = path.join(home, 'holdfast');
const FILE = path.join(directory, 'profiles.json');
fs.mkdirSync(directory);
process.env['XDG_CONFIG_HOME'] = home;
t.teardown(() => fs.rmSync(home, { recursive: true }));

const run = (line: string) => runInProcess(line.split(' '));
const stored = () => JSON.parse(fs.readFileSync(FILE, 'utf8'));
const save = (content: object) => fs.writeFileSync(FILE, JSON.stringify(content));

function patchFs(t: Test, patch: object): void {
  const before = Object.keys(patch).map((name) => [name, Reflect.get(fs, name)]);
  const apply = (functions: object): void => {
    Object.assign(fs, functions);
    syncBuiltinESMExports();
  };
  t.teardown(() => apply(Object.fromEntries(before)));
  apply(patch);
}

/** What a command would use, and the notes that it would print. */
function used(flags: Record<string, string> = {}, base = home) {
  const notes: string[] = [];
  const output = { note: (text: string) => notes.push(text) };
  const input = { text: (name: string) => flags[name], flag: () => false, output };
  const { text } = withProfile(input as unknown as CommandInput, { XDG_CONFIG_HOME: base });
  return [text('endpoints'), text('tls-ca'), ...notes];
}

t.test('every usual spelling gives the same profile, with paths from the file', async (t) => {
  const json = '{"current":"p","profiles":{"p":{"endpoints":"a:1,b:1","tls-ca":"ca.crt"}}}';
  const spellings = [
    json,
    `\ufeff${json}`,
    `// mine\r\n${json.replace('}}}', ',},/* end */},}')}`,
    json.replace('"a:1,b:1"', '["a:1","b:1"]').replace('tls-ca', 'tlsCa'),
    json.replace('current', 'Current').replace('"tls-ca"', '"timeout":null,"--tls-ca"'),
    'current: p\nprofiles:\n  p:\n    endpoints: [a:1, b:1]\n    tls: { ca: ./ca.crt }\n',
  ];
  for (const spelling of spellings) {
    fs.writeFileSync(FILE, spelling);
    t.strictSame(used(), ['a:1,b:1', path.join(directory, 'ca.crt')]);
  }
  t.match((await run('profile set q --endpoints q:1')).err, /now plain JSON/);
  t.strictSame(used(), ['a:1,b:1', path.join(directory, 'ca.crt')]);
});

t.test('a file in UTF-16 stops every command, so none connects without its TLS', async (t) => {
  for (const saved of inUtf16('{"current":"p","profiles":{"p":{"tls-ca":"ca.crt"}}}')) {
    fs.writeFileSync(FILE, saved);
    for (const flags of [{}, { endpoints: 'a:1' }]) t.throws(() => used(flags), /json: is UTF-16/);
  }
});

t.test('a mistake stops only the commands that it concerns, and is kept', async (t) => {
  const bad = { endpoints: 'b:1', 'tls-caa': 'ca.crt' };
  const profiles = { good: { endpoints: 'a:1' }, bad, odd: { endpoints: 'c:1', timeout: [] } };
  save({ note: 'mine', current: 'bad', profiles });
  for (const flags of [{}, { endpoints: 'b:1' }, { profile: 'bad' }]) {
    t.throws(() => used(flags), /bad has the unknown key "tls-caa"; did you mean tls-ca/);
  }
  t.strictSame(used({ profile: 'good' }), ['a:1', undefined]);
  t.strictSame(used({ endpoints: 'x:1' }), ['x:1', undefined]);
  t.match((await run('profile list')).err, /bad has the unknown key.*\n.*odd has a mistake/);
  t.equal((await run('profile use bad')).status, 64);
  for (const line of ['set odd --timeout 1s', 'use good']) {
    t.equal((await run(`profile ${line}`)).status, 0);
  }
  t.strictSame([stored().note, stored().profiles.bad], ['mine', bad]);
  t.equal((await run('profile remove bad')).status, 0);
  for (const top of [{ current: 'gone' }, { curent: 'good' }, { current: ['good'] }]) {
    save({ ...top, profiles });
    t.throws(() => used(), /no profile 'gone'|did you mean current|must be the name/);
    t.match(used({ endpoints: 'x:1' }).join(), /^x:1,,no profile is used/);
    t.equal(used({ profile: 'good' })[0], 'a:1');
  }
});

t.test('a file that cannot be read is not taken for none', async (t) => {
  const { openSync } = fs;
  const refuse = (file: string, ...rest: [string]) => {
    if (file === FILE) throw Object.assign(new Error('denied'), { code: 'EACCES' });
    return openSync(file, ...rest);
  };
  // Root can read a file of any mode.
  patchFs(t, { openSync: refuse });
  t.throws(() => used(), /cannot be read \(EACCES\)/);
  t.match(used({ endpoints: 'x:1' }).join(), /^x:1,,no profile is used.*EACCES/);
  t.strictSame(used({ profile: 'none' }), [undefined, undefined]);
  t.strictSame(used({}, path.join(home, 'absent')), [undefined, undefined]);
});

t.test('a change waits for the one before it, and builds on its result', async (t) => {
  save({});
  const descriptor = tryKernelLock(FILE, 'exclusive') as number;
  const changes = ['a', 'b', 'c'].map((name) => run(`profile set ${name} --endpoints ${name}:1`));
  await promisify(execFile)('true');
  t.strictSame(stored(), {});
  fs.writeFileSync(`${FILE}.new`, '{"profiles":{"first":{"endpoints":"f:1"}}}');
  fs.renameSync(`${FILE}.new`, FILE);
  fs.closeSync(descriptor);
  await Promise.all(changes);
  t.strictSame(Object.keys(stored().profiles).sort(), ['a', 'b', 'c', 'first']);
});

t.test('a file that cannot be replaced, as a bind mount, is rewritten in place', async (t) => {
  save({});
  const refuse = () => {
    throw Object.assign(new Error('busy'), { code: 'EBUSY', syscall: 'rename' });
  };
  patchFs(t, { renameSync: refuse });
  for (const line of ['set a --endpoints a:1', 'set b --endpoints b:1', 'remove a']) {
    t.equal((await run(`profile ${line}`)).status, 0);
  }
  t.strictSame(stored().profiles, { b: { endpoints: 'b:1' } });
  t.strictSame(fs.readdirSync(directory), ['profiles.json']);
});

t.test('a token command is stored without being run, and replaces a token file', async (t) => {
  save({ profiles: { p: { endpoints: 'a:1', 'auth-token-file': 'old' } } });
  const command = `'/a b/fetch'`;
  t.equal((await runInProcess(['profile', 'set', 'p', '--auth-token-command', command])).status, 0);
  t.strictSame(stored().profiles.p, { endpoints: 'a:1', 'auth-token-command': command });
});
