/** Sequences over HTTP. */
import t, { type Test } from 'tap';
import { SseClient } from '../../cluster/harness/http-client.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { loneGateways } from './lone-gateways.js';

const JSON_TYPE = { 'content-type': 'application/json' };
const WAITS = { wait_ms: 600_000, answer_queued: true };

/** A session of the shard a, which owns `a/`. Its requests go to `via`. */
async function inSession(t: Test, via: 'main' | 'a') {
  const shards = await loneGateways(t);
  const { main, a, b, ask, urlOf } = shards;
  main.move('a/', a);
  main.move('b/', b);
  const opening = { method: 'POST', headers: JSON_TYPE, body: '{"ttl_ms":600000}' };
  const opened = await fetch(urlOf(shards[via], '/v1/sessions?shard=a'), opening);
  t.equal(opened.headers.get('holdfast-sequences'), '1');
  const { session_id, secret } = (await opened.json()) as { session_id: string; secret: string };
  const headers = { 'holdfast-session-secret': secret };
  const post = (path: string, body: object, more = {}) =>
    ask(shards[via], `POST ${path}`, body, { ...headers, ...more });
  const acquire = (name: string, members: object, more = {}) =>
    post(`/v1/locks/${encodeURIComponent(name)}/acquire`, { session_id, ...members }, more);
  const cancel = (sequences: unknown) => post(`/v1/sessions/${session_id}/cancel`, { sequences });
  const counters = () => a.node.replica.status().counters;
  const watch = async () => {
    const stream = new SseClient(urlOf(shards[via], `/v1/sessions/${session_id}/watch`), headers);
    t.teardown(() => stream.close());
    await waitFor('the first message', () => stream.messages.length > 0);
    return stream;
  };
  return { session_id, post, acquire, cancel, counters, watch };
}

for (const via of ['a', 'main'] as const) {
  t.test(`through ${via}, a sequence has one effect until it is acknowledged`, async (t) => {
    const { session_id, post, acquire, counters } = await inSession(t, via);
    const before = counters()['free_results'];
    const first = await acquire('a/1', { sequence: 1 });
    matchExactly(t, first, { sequence: 1, session_id, request_id: '', replay: false, held: true });
    const { lease_id } = first;
    matchExactly(t, await acquire('a/1', { sequence: 1 }), { lease_id, sequence: 1, replay: true });
    const { error } = await acquire('a/2', { sequence: 1 });
    matchExactly(t, error, { code: 'REQUEST_MISMATCH', sequence: 1, session_id });
    t.notOk('request_id' in error);
    const requests = [2, 3].map((sequence) => ({
      acquire: { name: `a/${sequence % 2}`, session_id, sequence, acknowledged: [1] },
    }));
    matchExactly(t, (await post('/v1/batch', { requests })).results, [
      { name: 'a/0', sequence: 2, session_id },
      { error: { code: 'LOCK_BUSY', sequence: 3, session_id } },
    ]);
    await acquire('a/4', { sequence: 4, acknowledged: [1, 3] });
    const retry = async (name: string, sequence: number) => {
      const answer = await acquire(name, { sequence });
      return answer.error?.code ?? answer.replay;
    };
    t.strictSame(
      [await retry('a/1', 1), await retry('a/0', 2), await retry('a/1', 3)],
      ['REQUEST_FORGOTTEN', true, 'REQUEST_FORGOTTEN'],
    );
    t.equal(counters()['free_results'], before, 'no result is kept for the retention');
  });

  t.test(`through ${via}, waits are streamed and cancelled by their sequences`, async (t) => {
    const { session_id, acquire, cancel, watch } = await inSession(t, via);
    const stream = await watch();
    const { lease_id } = await acquire('a/1', { sequence: 1 });
    const queued = await acquire('a/1', { sequence: 2, ...WAITS });
    matchExactly(t, queued, { queued: true, sequence: 2, session_id });
    const early = await acquire('a/3', { sequence: 3, acknowledged: [2] });
    matchExactly(t, early.error, { code: 'BAD_REQUEST', field: 'acknowledged', sequence: 3 });
    t.match(early.error.message, /covers an acquire that still waits/);
    const far = await acquire('a/3', { sequence: 5_000 });
    t.match(far.error.message, /sessionWindow.*Acknowledge/);
    const { results, statuses } = await cancel([2, 1, 3, 5_000]);
    t.strictSame(statuses, [200, 200, 200, 429]);
    matchExactly(t, results, [
      { cancelled: true, sequence: 2, session_id },
      { cancelled: false, lease_id, sequence: 1 },
      { cancelled: true, sequence: 3 },
      { error: { code: 'LIMIT', field: 'sequence', sequence: 5_000, session_id } },
    ]);
    const { data } = await waitFor('the result', () => stream.events[0]);
    matchExactly(t, data, { sequence: 2, request_id: null, error: { code: 'CANCELLED' } });
    t.equal((await acquire('a/3', { sequence: 3 })).error.code, 'CANCELLED', 'a late copy');
  });

  t.test(`through ${via}, bad input has no effect`, async (t) => {
    const { session_id, post, acquire, cancel } = await inSession(t, via);
    const cases: [string, object, object?][] = [
      ['sequence', { sequence: 0 }],
      ['sequence', { sequence: '1' }],
      ['sequence', { sequence: 2 ** 53 }],
      ['session_id', { sequence: 1, session_id: null }],
      ['request_id', { sequence: 1, request_id: 'a' }],
      ['idempotency-key', { sequence: 1 }, { 'idempotency-key': 'a' }],
      ['acknowledged', { acknowledged: [0] }],
      ...[[], 1, [-1], [2, 2], [0, 1.5], Array.from({ length: 66 }, (_, at) => at)].map(
        (acknowledged): [string, object] => ['acknowledged', { sequence: 1, acknowledged }],
      ),
    ];
    for (const [field, members, headers] of cases) {
      const { error } = await acquire('a/1', members, headers);
      matchExactly(t, error, { code: 'BAD_REQUEST', field }, JSON.stringify(members));
    }
    t.match((await acquire('a/1', { sequence: -1 })).error.message, /whole number from 1, not -1/);
    for (const sequences of [[], [0], ['1'], 1, Array(257).fill(1)]) {
      matchExactly(t, (await cancel(sequences)).error, { code: 'BAD_REQUEST', field: 'sequences' });
    }
    const guessed = { 'holdfast-session-secret': 'ab'.repeat(16) };
    const pried = await post(`/v1/sessions/${session_id}/cancel`, { sequences: [1] }, guessed);
    t.equal(pried.results[0].error.code, 'SESSION_EXPIRED');
    const requests = [{ acquire: { name: `b/${'x'.repeat(30_000)}` } }];
    const [long] = (await post('/v1/batch', { requests })).results;
    matchExactly(t, long.error, { code: 'BAD_REQUEST', field: 'name' });
    t.equal((await acquire('a/1', { sequence: 1 })).replay, false);
  });

  t.test(`through ${via}, a lock of another shard gets CROSS_SHARD at once`, async (t) => {
    const { session_id, acquire } = await inSession(t, via);
    for (const name of ['other', 'other']) {
      const { error } = await acquire(name, { sequence: 1 });
      matchExactly(t, error, { code: 'CROSS_SHARD', owner_shard: 'main', sequence: 1, session_id });
    }
    t.equal((await acquire('a/1', { sequence: 2, acknowledged: [1] })).held, true);
  });
}
