/** A job reaches the cluster with the TLS settings of its `holdfast lock`. */
import path from 'node:path';
import t from 'tap';
import { variablesForJob } from '../../../src/cli/lock/job-variables.js';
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

t.test('every TLS flag becomes a variable, with an absolute path', async (t) => {
  const pair = { HOLDFAST_TLS_CERT: path.resolve('crt'), HOLDFAST_TLS_KEY: path.resolve('key') };
  t.strictSame(variablesOf(TLS), { ...TRUST, ...pair });
  t.strictSame(variablesOf({}), {});
});

t.test('what a profile has given, the job takes from that profile', async (t) => {
  const [given, profile] = [{ ...TLS, profile: 'prod' }, { HOLDFAST_PROFILE: 'prod' }];
  t.strictSame(variablesOf(given, Object.keys(TLS)), profile);
  t.strictSame(variablesOf(given, ['tls-cert', 'tls-key']), { ...profile, ...TRUST });
});

t.test('a certificate that is not the caller stays out', async (t) => {
  t.strictSame(variablesOf({ ...TLS, 'auth-token-file': 'token' }), TRUST);
});

t.test('what is no file cannot be read again', async (t) => {
  t.strictSame(variablesOf({ 'tls-ca': '/dev/null' }), {});
});
