/** Uses the routes of conversions, take-overs and policies once, for HttpClient to validate. */
import assert from 'node:assert/strict';
import type { HttpClient } from '../harness/http-client.js';

export async function drivePrimitiveRoutes(client: HttpClient, base: string): Promise<void> {
  const post = async (path: string, body = {}, headers = {}) => {
    const { status, text, json } = await client.post(`${base}/v1/${path}`, body, headers);
    assert.equal(status, 200, `${path}: ${text}`);
    return json;
  };
  const { session_id, secret } = await post('sessions', { ttl_ms: 600_000 });
  const proof = { 'holdfast-session-secret': secret };
  const body = { session_id, ttl_ms: 600_000 };
  const { lease_id, fencing_token } = await post('locks/converted/acquire', body, proof);
  await post(`leases/${lease_id}/downgrade`, { fencing_token });
  await post(`leases/${lease_id}/upgrade`);
  await client.get(`${base}/v1/sessions/${session_id}/leases`, { headers: proof });
  await post('locks/numbered/acquire', { ...body, sequence: 1 }, proof).then((grant) =>
    client.delete(`${base}/v1/leases/${grant.lease_id}`),
  );
  await post(`sessions/${session_id}/acknowledge`, { acknowledged: [1] }, proof);
  const { leases } = await post(`sessions/${session_id}/take-over`, { secret });
  assert.deepEqual(leases[0].names, ['converted']);
  await post('policies', { prefix: 'ruled/', waiters_max: 5, actor: 'ops', reason: 'a test' });
  await client.get(`${base}/v1/policies`);
}
