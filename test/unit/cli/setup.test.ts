/** `holdfast setup`. test/integration/deploy/systemd.test.ts runs a cluster from its files. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { readProfiles } from '../../../src/cli/profiles/profile-file.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { matchExactly } from '../../repo/match-exactly.js';

const root = t.testdir();
process.env['XDG_CONFIG_HOME'] = `${root}/config`;
const setup = (name: string, ...words: string[]) =>
  runInProcess(['setup', `--dir=${root}/${name}`, ...words]);
const modeOf = (file: string): number => fs.statSync(file).mode & 0o777;

t.test('each node gets its own files and no others, whatever the umask is', async (t) => {
  const hosts = ['db-1', '10.0.0.2', 'fd00::3'];
  const umask = process.umask(0o077);
  const { status, err } = await setup('first', ...hosts).finally(() => process.umask(umask));
  t.equal(status, 0, err);
  t.equal(modeOf(`${root}/first`), 0o700);
  for (const [at, host] of hosts.entries()) {
    const [own, id] = [`${root}/first/nodes/${host}`, at + 1];
    const names = ['.', ...fs.readdirSync(own, { recursive: true, encoding: 'utf8' })];
    t.strictSame(Object.fromEntries(names.map((name) => [name, modeOf(path.join(own, name))])), {
      '.': 0o755,
      certs: 0o755,
      'certs/ca.crt': 0o644,
      [`certs/node-${id}.crt`]: 0o644,
      [`certs/node-${id}.key`]: 0o600,
      'holdfast.service': 0o644,
      'holdfast.yaml': 0o644,
    });
    const flags = [`--config=${own}/holdfast.yaml`, `--data=${root}/data`, '--unsafe-storage'];
    const out = /^peers +\S+ +1=db-1:7601,2=10.0.0.2:7601,3=\[fd00::3\]:7601$/m;
    matchExactly(t, await runInProcess(['serve', '--check', ...flags]), { status: 0, out });
  }
  const { current, byName } = readProfiles();
  t.strictSame(byName.get(String(current)), {
    endpoints: 'db-1:7401,10.0.0.2:7401,[fd00::3]:7401',
    'tls-ca': `${root}/first/certs/ca.crt`,
    'auth-token-file': `${root}/first/root.token`,
  });
});

t.test('before init, a command names the file in which the profile expects a token', async (t) => {
  const err = /cannot read .*first\/root\.token \(ENOENT\)/;
  matchExactly(t, await runInProcess(['status', '--profile=production']), { status: 64, err });
});

t.test('no directory, profile or default is overwritten', async (t) => {
  const read = () => [fs.readFileSync(`${root}/first/certs/ca.key`), readProfiles()];
  const before = read();
  matchExactly(t, await setup('first', 'a', '--name=other'), { status: 64, err: /first exists/ });
  matchExactly(t, await setup('second', 'a'), { status: 64, err: /profile production exists/ });
  t.strictSame(read(), before);
  const err = /holdfast profile use other/;
  matchExactly(t, await setup('second', 'a', '--name=other'), { status: 0, err });
  t.equal(readProfiles().current, 'production');
});

t.test('wrong hosts and names leave nothing behind', async (t) => {
  for (const [words, err] of [
    [['db-1:7401'], /without a port/],
    [['../a'], /a host name or IP address/],
    [['*.example.com'], /one machine/],
    [['0.0.0.0'], /one machine/],
    [['a', 'A'], /named twice/],
    [[...'abcdefghijklmnopqrst'], /at most/],
    [['a', '--name=none'], /other than none/],
    [[], /HOST/],
  ] as const) {
    matchExactly(t, await setup('third', '--name=third', ...words), { status: 64, err });
  }
  t.notOk(fs.existsSync(`${root}/third`));
});
