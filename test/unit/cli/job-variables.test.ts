/** A job reaches the cluster with the TLS settings of its `holdfast lock`. */
import path from 'node:path';
import t from 'tap';
import { variablesForJob } from '../../../src/cli/lock/job-variables.js';
import { replacedVariables } from '../../../src/ops/cluster/credentials.js';
import type { CommandInput } from '../../../src/ops/terminal/command.js';

const TLS = { 'tls-ca': 'ca', 'tls-cert': 'crt', 'tls-key': 'key', 'tls-server-name': 'locks' };
const TRUST = { HOLDFAST_TLS_CA: path.resolve('ca'), HOLDFAST_TLS_SERVER_NAME: 'locks' };

function variablesOf(
  given: Record<string, string>,
  ofProfile: string[] = [],
): Record<string, string> {
  const isOfProfile = (name: string) => ofProfile.includes(name);
  const input = { text: (name: string) => given[name], isOfProfile };
  return variablesForJob(input as unknown as CommandInput);
}

t.test(
  'the flags that say whom to trust become variables, and the credentials do not',
  async (t) => {
    t.strictSame(variablesOf(TLS), TRUST);
    t.strictSame(variablesOf({}), {});
  },
);

t.test('what a profile has given, the job takes from that profile', async (t) => {
  const [given, profile] = [{ ...TLS, profile: 'prod' }, { HOLDFAST_PROFILE: 'prod' }];
  t.strictSame(variablesOf(given, Object.keys(TLS)), profile);
  t.strictSame(variablesOf(given, ['tls-cert', 'tls-key']), { ...profile, ...TRUST });
});

t.test('an inherited certificate gets absolute paths, unless a flag replaces it', async (t) => {
  const inherited = { HOLDFAST_TLS_CERT: 'own.crt', HOLDFAST_TLS_KEY: 'own.key' };
  Object.assign(process.env, inherited);
  t.teardown(() => {
    for (const name of Object.keys(inherited)) delete process.env[name];
  });
  t.strictSame(variablesOf({}), {
    HOLDFAST_TLS_CERT: path.resolve('own.crt'),
    HOLDFAST_TLS_KEY: path.resolve('own.key'),
  });
  for (const flag of ['auth-token-file', 'auth-token-command', 'tls-cert', 'tls-key']) {
    t.strictSame(variablesOf({ [flag]: 'other' }), {}, flag);
    const input = { text: (name: string) => (name === flag ? 'other' : undefined) };
    const withheld = replacedVariables({ ...input, flag: () => false });
    t.strictSame(withheld.slice(-2), Object.keys(inherited), flag);
  }
});

t.test('what is no file cannot be read again', async (t) => {
  t.strictSame(variablesOf({ 'tls-ca': '/dev/null' }), {});
});
