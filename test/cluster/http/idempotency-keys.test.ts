/** Request ids over HTTP: drawn keys, and what a replay says about its lease. Range errors. */

import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cluster } from '../harness/cluster.js';

const cluster = await Cluster.start({ test: t, nodes: 1, settings: { leaseTtlMsLeast: 500 } });
const LONG = { ttl_ms: 600_000 };

async function ask(method: string, path: string, body?: object, key?: string) {
  const headers = { 'content-type': 'application/json', ...(key && { 'idempotency-key': key }) };
  const init = { method, headers, ...(body && { body: JSON.stringify(body) }) };
  const answer = await fetch(`${cluster.httpUrl(1)}/v1/${path}`, init);
  const json = JSON.parse(await answer.text());
  return { status: answer.status, key: answer.headers.get('idempotency-key'), json };
}

t.test('without a key each request gets one of its own, also in an error', async (t) => {
  const first = await ask('POST', 'locks/a/acquire', LONG);
  matchExactly(t, first, {
    status: 200,
    json: { request_id: first.key, held: true, replay: false },
  });
  const second = await ask('POST', 'locks/a/acquire', LONG);
  matchExactly(t, second, {
    status: 409,
    json: { error: { code: 'LOCK_BUSY', request_id: second.key } },
  });
  t.match(second.key, /^[0-9a-f-]{36}$/);
  t.not(second.key, first.key);
  t.equal((await ask('GET', `requests/${first.key}`)).json.lease_id, first.json.lease_id);
  t.equal((await ask('POST', 'sessions', {})).status, 200);
  t.equal((await ask('POST', 'locks/b/acquire', { request_id: '' })).status, 400);
});

for (const [path, body] of [
  ['locks/c/acquire', LONG],
  ['elections/d/campaign', { ...LONG, value: 'me' }],
] as const) {
  t.test(`a replay of ${path} succeeds only while its lease is held`, async (t) => {
    const { expires_in_ms: firstMs, ...first } = (await ask('POST', path, body, path)).json;
    await ask('POST', `leases/${first.lease_id}/renew`, { ttl_ms: 2 * firstMs });
    const { expires_in_ms: leftMs, ...again } = (await ask('POST', path, body, path)).json;
    t.strictSame(again, { ...first, replay: true });
    t.ok(leftMs > firstMs && leftMs <= 2 * firstMs, 'the time left is the present one');
    await ask('DELETE', `leases/${first.lease_id}`);
    const ended = { status: 410, json: { error: { code: 'STALE_LEASE', request_id: path } } };
    matchExactly(t, await ask('POST', path, body, path), ended);
    await ask('POST', path, body);
    matchExactly(t, await ask('POST', path, body, path), ended, 'another worker holds it');
    t.equal(
      (await ask('GET', `requests/${encodeURIComponent(path)}`)).json.lease_id,
      first.lease_id,
    );
  });
}

t.test('an item of a batch that replays an ended lease is refused too', async (t) => {
  const batch = { requests: [{ acquire: { name: 'batched', request_id: 'item', ...LONG } }] };
  const [grant] = (await ask('POST', 'batch', batch)).json.results;
  await ask('DELETE', `leases/${grant.lease_id}`);
  matchExactly(t, (await ask('POST', 'batch', batch)).json, {
    statuses: [410],
    results: [{ error: { code: 'STALE_LEASE' } }],
  });
});

t.test('a downgrade without the token is refused, and changes nothing', async (t) => {
  const { lease_id } = (await ask('POST', 'locks/written/acquire', LONG)).json;
  for (const body of [{}, { fencing_token: null }]) {
    matchExactly(t, await ask('POST', `leases/${lease_id}/downgrade`, body), {
      status: 400,
      json: { error: { field: 'fencing_token' } },
    });
  }
  t.equal((await ask('GET', 'locks/written')).json.mode, 'exclusive');
});

t.test('a late copy of a numbered proclaim does not undo a later one', async (t) => {
  const { lease_id } = (await ask('POST', 'elections/chief/campaign', { ...LONG, value: 'first' }))
    .json;
  for (const [value, metadata_order] of [
    ['old', 1],
    ['new', 2],
    ['old', 1],
  ]) {
    const body = { lease_id, value, metadata_order };
    t.equal((await ask('POST', 'elections/chief/proclaim', body)).status, 200);
  }
  t.equal((await ask('GET', 'locks/chief')).json.holder.metadata, 'new');
});

t.test('a body that is refused as a whole is told why', async (t) => {
  const headers = { 'content-type': 'application/json' };
  for (const [body, message] of [
    ['', 'body: is empty'],
    ["{'ttl_ms':5}", 'body: is not JSON'],
    ['[]', 'body: is JSON, but not an object'],
    [Uint8Array.of(0xff, 0xfe, 0x7b, 0), 'body: is not UTF-8'],
  ] as const) {
    const url = `${cluster.httpUrl(1)}/v1/locks/g/acquire`;
    t.match(await (await fetch(url, { method: 'POST', headers, body })).text(), message);
  }
});

t.test('a range error names the value and this cluster’s range', async (t) => {
  const { lease_id: lease } = (await ask('POST', 'locks/e/acquire', LONG)).json;
  const ttl = 'it must be from 500 to 86400000 (milliseconds)';
  const cases: [string, object | undefined, string][] = [
    ['locks/f/acquire', { ttl_ms: 30 }, `ttl_ms is 30; ${ttl}`],
    ['locks/f/acquire', { ttl_ms: 0 }, `ttl_ms is 0; ${ttl}`],
    [`leases/${lease}/renew`, { ttl_ms: 1e12 }, `ttl_ms is 1000000000000; ${ttl}`],
    ['sessions', { ttl_ms: 600 }, 'ttl_ms is 600; it must be from 1000 to 86400000'],
    ['locks/f/acquire', { wait_ms: 3_600_001 }, 'wait_ms is 3600001; it must be from 0 to 3600000'],
    ['locks/f/acquire', { not_after: 1e12 }, 'not_after is 1000000000000; it must be from 0 to'],
    ['locks/f/acquire', { ttl_ms: '5000' }, 'to 86400000), not the string "5000"'],
    [
      'locks/f/acquire',
      { metadata: 'é'.repeat(600) },
      'has 1,200 bytes; it must have from 0 to 1024',
    ],
    [`locks/${'n'.repeat(513)}`, undefined, 'name has 513 bytes; it must have from 1 to 512'],
    ['locks?limit=251', undefined, 'limit is 251; it must be from 1 to 250'],
    ['audit?wait_ms=30001', undefined, 'wait_ms is 30001; it must be from 0 to 30000'],
  ];
  for (const [path, body, message] of cases) {
    const { status, json } = await ask(body === undefined ? 'GET' : 'POST', path, body);
    t.equal(status, 400);
    t.match(json.error.message, message);
  }
  await using client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
  await t.rejects(client.acquire('f', { ttlMs: 30 }), { message: `ttlMs is 30; ${ttl}` });
});
