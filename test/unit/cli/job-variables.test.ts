/** A job reaches the cluster with the TLS settings of its `holdfast lock`. */
import path from 'node:path';
import t from 'tap';
import { variablesForJob } from '../../../src/cli/lock/job-variables.js';
import type { CommandInput } from '../../../src/ops/terminal/command.js';

const TLS = { 'tls-ca': 'ca', 'tls-cert': 'crt', 'tls-key': 'key', 'tls-server-name': 'locks' };
const TRUST = { HOLDFAST_TLS_CA: path.resolve('ca'), HOLDFAST_TLS_SERVER_NAME: 'locks' };

function variablesOf(given: Record<string, string>): Record<string, string> {
  return variablesForJob({ text: (name: string) => given[name] } as unknown as CommandInput);
}

t.test('every TLS flag becomes a variable, with an absolute path', async (t) => {
  const pair = { HOLDFAST_TLS_CERT: path.resolve('crt'), HOLDFAST_TLS_KEY: path.resolve('key') };
  t.strictSame(variablesOf(TLS), { ...TRUST, ...pair });
  t.strictSame(variablesOf({}), {});
});

t.test('a certificate stays out if it is a profile’s, or is not the caller', async (t) => {
  t.strictSame(variablesOf({ ...TLS, profile: 'prod' }), { HOLDFAST_PROFILE: 'prod', ...TRUST });
  t.strictSame(variablesOf({ ...TLS, 'auth-token-file': 'token' }), TRUST);
});

t.test('what is no file cannot be read again', async (t) => {
  t.strictSame(variablesOf({ 'tls-ca': '/dev/null' }), {});
});
