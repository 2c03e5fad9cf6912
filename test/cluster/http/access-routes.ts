/** Uses every access route once, so that HttpClient validates its answer against OpenAPI. */

import assert from 'node:assert/strict';
import type { HttpClient } from '../harness/http-client.js';
import { TERMS, TestIssuer } from '../harness/issuer.js';

const READS = [
  'auth/whoami',
  'auth',
  'auth/principals',
  'auth/roles',
  'auth/issuers',
  'auth/bindings',
  'quotas',
  'admin/disabled',
  'settings',
];

/** Leaves authentication off. */
export async function driveAccessRoutes(client: HttpClient, base: string): Promise<void> {
  const headers: Record<string, string> = {};
  const change = async (path: string, fields = {}) => {
    const body = { actor: 'ops', reason: 'a test', ...fields };
    const { status, text, json } = await client.post(`${base}/v1/${path}`, body, headers);
    assert.equal(status, 200, `${path}: ${text}`);
    return json;
  };
  await change('auth/principals/root', { roles: 'admin' });
  headers['authorization'] = `Bearer ${(await change('auth/principals/root/tokens')).token}`;
  await change('auth/roles/app/grant', { verbs: 'lock,watch', prefix: 'app/' });
  await change('auth/principals/app', { roles: 'app', tenant: 'shop' });
  const { token_id } = await change('auth/principals/app/tokens');
  await change('quotas', { scope: 'tenant', subject: 'shop', leases: 10 });
  await change('settings', { changes: 'leaseTtlMsDefault=40000' });
  await change('auth/enable');
  const binding = { issuer_name: 'ci', value: 'app:', by_prefix: true };
  await change('auth/issuers/ci', { ...TERMS, jwks: new TestIssuer().jwks });
  await change('auth/principals/app/bind', binding);
  await change('auth/principals/app/bind', {
    ...binding,
    more_claims: '[{"claim":"a","value":"b"}]',
  });
  for (const path of READS) await client.get(`${base}/v1/${path}`, { headers });
  await change('auth/principals/app/unbind', binding);
  await change('auth/issuers/ci/remove');
  await change(`auth/tokens/${token_id}/revoke`);
  await change('auth/roles/app/revoke', { verbs: 'watch', prefix: 'app/' });
  await change('auth/principals/app/remove');
  await change('auth/roles/app/remove');
  await change('auth/disable');
}
