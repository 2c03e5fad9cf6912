/** Named profiles: what they store, and what overrides them. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import t from 'tap';
import { variablesForJob } from '../../../src/cli/lock/job-variables.js';
import { withProfile } from '../../../src/cli/profiles/with-profile.js';
import type { CommandInput } from '../../../src/ops/terminal/command.js';
import { startCluster } from '../../../src/testing/index.js';
import { compiledFile } from '../../repo/paths.js';
import { runInProcess as run } from '../harness/cli-in-process.js';

const home = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-profiles-'));
const FILE = path.join(home, 'holdfast', 'profiles.json');
const TOKEN = path.join(home, 'root.token');
fs.writeFileSync(TOKEN, 'secret-token\n');
process.env['XDG_CONFIG_HOME'] = home;
delete process.env['HOLDFAST_PROFILE'];
t.teardown(() => fs.rmSync(home, { recursive: true }));

/** The endpoints and the token file that a command would use. */
function chosen(flags: Record<string, string>, variables: Record<string, string> = {}) {
  const input = { text: (name: string) => flags[name], flag: () => false };
  const environment = { XDG_CONFIG_HOME: home, ...variables };
  const { text } = withProfile(input as unknown as CommandInput, environment);
  return [text('endpoints'), text('auth-token-file')];
}

t.test('a profile stores absolute paths, and no secret', async (t) => {
  const token = ['--auth-token-file', path.relative('.', TOKEN)];
  t.equal((await run(['profile', 'set', 'prod', '--endpoints', 'a:1,b:1', ...token])).status, 0);
  t.equal((await run(['profile', 'set', 'test', '--endpoints', 't:1'])).status, 0);
  t.strictSame(chosen({}), [undefined, undefined], 'it is no default yet');
  await run(['profile', 'use', 'prod']);
  t.strictSame(chosen({}), ['a:1,b:1', TOKEN]);
  t.notMatch(fs.readFileSync(FILE, 'utf8'), /secret-token/);
  t.equal(fs.statSync(FILE).mode & 0o777, 0o600);
  t.match((await run(['profile', 'ls'])).out, /prod \(default\) +--endpoints +a:1,b:1/);
});

t.test('flags override a profile, and variables only one that no flag names', async (t) => {
  const variables = { HOLDFAST_ENDPOINTS: 'other:1', HOLDFAST_AUTH_TOKEN: 'other' };
  t.strictSame(chosen({ profile: 'prod' }, variables), ['a:1,b:1', TOKEN]);
  t.strictSame(chosen({}, { HOLDFAST_AUTH_TOKEN: 'other' }), ['a:1,b:1', undefined]);
  t.strictSame(chosen({ 'tls-cert': 'worker.crt' }), ['a:1,b:1', undefined]);
  t.strictSame(chosen({}, { HOLDFAST_PROFILE: 'test' }), ['t:1', undefined]);
  t.strictSame(chosen({ profile: 'none' }), [undefined, undefined]);
});

t.test('the token of the default profile goes only to its own endpoints', async (t) => {
  t.strictSame(chosen({ endpoints: 'b:1' }), ['b:1', TOKEN]);
  t.strictSame(chosen({ endpoints: 'b:1,other:1' }), ['b:1,other:1', undefined]);
  t.strictSame(chosen({}, { HOLDFAST_ENDPOINTS: 'other:1' }), [undefined, undefined]);
  t.strictSame(chosen({ 'layout-from': 'other:1' }), [undefined, undefined]);
  t.strictSame(chosen({ 'layout-from': 'b:1' }), ['a:1,b:1', TOKEN]);
});

t.test('the variables that --profile overrides reach neither the client nor a job', async (t) => {
  const base = path.join(home, 'other');
  const certified = { endpoints: 'a:1', 'tls-ca': 'ca', 'tls-cert': 'crt', 'tls-key': 'key' };
  const profiles = { certified, bare: { endpoints: 'a:1' } };
  fs.mkdirSync(path.join(base, 'holdfast'), { recursive: true });
  fs.writeFileSync(path.join(base, 'holdfast', 'profiles.json'), JSON.stringify({ profiles }));
  const left = (profile: string): string[] => {
    const environment = { XDG_CONFIG_HOME: base, HOLDFAST_AUTH_TOKEN: 'x', HOLDFAST_TLS_CA: 'y' };
    const input = { text: (name: string) => (name === 'profile' ? profile : undefined) };
    withProfile(input as unknown as CommandInput, environment);
    return Object.keys(environment).slice(1);
  };
  t.strictSame(left('certified'), []);
  t.strictSame(left('bare'), ['HOLDFAST_AUTH_TOKEN', 'HOLDFAST_TLS_CA']);
});

t.test('a job that does not get the profile gets its CA', async (t) => {
  const given: Record<string, string> = { profile: 'certified', 'auth-token-file': TOKEN };
  const input = { text: (name: string) => given[name] } as unknown as CommandInput;
  const filled = withProfile(input, { XDG_CONFIG_HOME: path.join(home, 'other') });
  t.strictSame(variablesForJob(filled), {
    HOLDFAST_PROFILE: 'none',
    HOLDFAST_TLS_CA: path.join(home, 'other', 'holdfast', 'ca'),
  });
});

t.test('a mistake is refused and changes nothing', async (t) => {
  const before = fs.readFileSync(FILE, 'utf8');
  const cases = [
    ['profile set new', /--endpoints: is required/],
    ['profile set none --endpoints a:1', /other than none/],
    ['profile set prod --endpoints https://a', /without a scheme/],
    ['profile set prod --tls-ca missing.crt', /--tls-ca: give the path of a file that exists/],
    ['profile use prd', /no profile 'prd'; there are prod, test/],
    ['profile remove constructor', /no profile 'constructor'/],
    ['get a --profile prd', /--profile: there is no profile 'prd'/],
  ] as const;
  for (const [line, cause] of cases) {
    const { status, err } = await run(line.split(' '));
    t.equal(status, 64, line);
    t.match(err, cause);
  }
  t.equal(fs.readFileSync(FILE, 'utf8'), before);
  fs.writeFileSync(FILE, before.slice(0, 20));
  t.match((await run(['profile', 'set', 'x', '--endpoints', 'a:1'])).err, /is not valid JSON/);
  t.equal(fs.readFileSync(FILE, 'utf8'), before.slice(0, 20));
  fs.writeFileSync(FILE, `\ufeff${before.replaceAll('\n', '\r\n')}`);
  t.strictSame(chosen({}), ['a:1,b:1', TOKEN]);
});

t.test('removing a flag keeps the others, and removing the default leaves none', async (t) => {
  await run(['profile', 'set', 'prod', '--auth-token-file', '']);
  t.strictSame(chosen({}), ['a:1,b:1', undefined]);
  await run(['profile', 'remove', 'prod']);
  t.strictSame(chosen({}), [undefined, undefined]);
});

t.test('a command reaches the cluster of its profile, and a job inherits it', async (t) => {
  const cluster = await startCluster();
  t.teardown(() => cluster.stop());
  await run(['profile', 'set', 'live', '--endpoints', cluster.endpoints.join()]);
  t.match((await run(['--profile', 'live', 'get', 'job'])).out, /job +free/);
  const lock = ['lock', 'job', '--profile', 'live'];
  const job = ['--', 'printenv', 'HOLDFAST_PROFILE'];
  const printed = (flags: string[]) =>
    execFileSync(process.execPath, [compiledFile('src/cli/main.ts'), ...lock, ...flags, ...job]);
  t.equal(`${printed([])}`, 'live\n');
  t.equal(`${printed(['--auth-token-file', TOKEN])}`, 'none\n', 'not the profile’s principal');
});
