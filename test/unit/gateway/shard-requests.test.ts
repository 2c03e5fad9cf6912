/** HTTP requests at nodes that cannot pass them on, or whose copy of the map is old. */
import t from 'tap';
import { Commands } from '../../../src/schema/commands.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { loneGateways } from './lone-gateways.js';

const ACQUIRE = 'POST /v1/locks/a%2F1/acquire';

t.test('a node that missed the first move cancels no request without its name', async (t) => {
  const { main, a, b, ask } = await loneGateways(t);
  main.move('a/', a);
  await ask(b, ACQUIRE, { request_id: 'k' });
  for (const line of ['GET /v1/requests/k', 'DELETE /v1/requests/k']) {
    matchExactly(t, await ask(b, line), { error: { code: 'BAD_REQUEST', field: 'name' } });
    matchExactly(t, await ask(b, `${line}?name=a/1`), { code: 'OK' });
  }
});

t.test('a node that missed a move opens a session at the owner', async (t) => {
  const { main, a, b, ask } = await loneGateways(t);
  main.move('a/', a);
  const { session_id, secret } = await ask(b, 'POST /v1/sessions?name=a/1', {});
  const grant = await ask(b, ACQUIRE, { session_id }, { 'holdfast-session-secret': secret });
  matchExactly(t, grant, { held: true });
});

t.test('a node that missed a move does not search the former owner', async (t) => {
  const { main, a, b, ask } = await loneGateways(t);
  main.move('a/', a);
  await ask(b, ACQUIRE, {});
  for (const path of ['/v1/locks?prefix=a/', '/v1/search/locks?prefix=a/']) {
    matchExactly(t, await ask(b, `GET ${path}`), { error: { code: 'CROSS_SHARD' } });
    matchExactly(t, await ask(b, `GET ${path}&shard=a`), { locks: [{ name: 'a/1' }] });
    matchExactly(t, await ask(main, `GET ${path}`), { locks: [{ name: 'a/1' }] });
  }
  t.ok((await ask(b, 'GET /v1/search/locks?name=a/1')).locks[0].holder);
});

t.test('a not_after is not carried into the time of another shard', async (t) => {
  const { main, a, b, ask } = await loneGateways(t);
  const { cluster_time } = await ask(b, 'GET /v1/locks/a%2F1');
  main.move('a/', a);
  const answer = await ask(b, ACQUIRE, { request_id: 'k', not_after: cluster_time + 30_000 });
  matchExactly(t, answer, { error: { code: 'BAD_REQUEST', field: 'shard' } });
});

t.test('a change expires in the time of the shard that it names', async (t) => {
  const { main, b, ask } = await loneGateways(t);
  const line = 'POST /v1/auth/roles/app/grant';
  const body = { request_id: 'k', verbs: 'status', actor: 'ops', reason: 'test', not_after: 0 };
  const { error } = await ask(main, `${line}?shard=b`, body);
  matchExactly(t, error, { code: 'DEADLINE_PASSED', message: /^the change arrived too late/ });
  const timed = { ...body, not_after: error.cluster_time + 10_000 };
  t.ok((await ask(main, `${line}?shard=b`, timed)).revision);
  b.node.pass(61_000);
  matchExactly(t, await ask(main, `${line}?shard=b`, timed), {
    error: { code: 'DEADLINE_PASSED' },
  });
  const status = main.node.replica.syncStatus();
  main.node.replica.syncStatus = () => ({ ...status, syncing: true });
  matchExactly(t, await ask(main, line, timed), {
    error: { field: 'shard', message: /not_after is in the time of one shard/ },
  });
});

t.test('a caller that follows 421 with ?shard= gets through a detour', async (t) => {
  const { main, a, ask } = await loneGateways(t, ['main', 'a']);
  const first = await ask(main, ACQUIRE, { request_id: 'old' });
  await ask(main, `DELETE /v1/leases/${first.lease_id}`);
  main.move('a/', a);
  const line = `${ACQUIRE}?shard=a`;
  matchExactly(t, await ask(a, line, { request_id: 'old' }), { error: { shard: 'main' } });
  matchExactly(t, await ask(main, line, { request_id: 'old' }), { error: { code: 'STALE_LEASE' } });
  const { error } = await ask(main, line, { request_id: 'new' });
  const grant = await ask(a, `${line}&checked_epoch=${error.checked_epoch}`, { request_id: 'new' });
  matchExactly(t, grant, { held: true });
  const other = await ask(main, 'POST /v1/locks/x/acquire?shard=a', {});
  matchExactly(t, other, { error: { code: 'WRONG_SHARD' } });
});

t.test('a lease of an unknown shard is not reported as stale', async (t) => {
  const { main, a, b, ask } = await loneGateways(t);
  main.move('b/', b);
  const { lease_id } = await ask(main, 'POST /v1/locks/b%2F1/acquire', {});
  // As after a restore from a backup that is older than b.
  const map = a.node.replica.shards;
  Object.assign(map, { isAttached: false, shards: map.shards.slice(0, 2) });
  for (const line of [`POST /v1/leases/${lease_id}/renew`, `DELETE /v1/leases/${lease_id}`]) {
    matchExactly(t, await ask(a, line, {}), { error: { code: 'SHARD_MOVING', retryable: true } });
  }
});

t.test('a move that overtakes the read of a leader ends its observer with COMPACTED', async (t) => {
  const { main, a, ask, urlOf } = await loneGateways(t);
  const { lease_id } = await ask(main, 'POST /v1/elections/a%2F1/campaign', { value: 'me' });
  const response = await fetch(urlOf(main, '/v1/elections/a%2F1/observe?snapshot=true'));
  main.node.root.send([operationOf(Commands.Release, { lease: Buffer.from(lease_id, 'hex') })]);
  main.node.step();
  main.give('a/', a);
  t.match(await response.text(), /event: error\ndata: \{"error":\{"code":"COMPACTED"/);
});

t.test('an id in upper case is echoed with its shard', async (t) => {
  const { main, a, ask } = await loneGateways(t);
  main.move('a/', a);
  const lease_id = (await ask(main, ACQUIRE, {})).lease_id.toUpperCase();
  matchExactly(t, await ask(main, `POST /v1/leases/${lease_id}/renew`, {}), { lease_id });
});
