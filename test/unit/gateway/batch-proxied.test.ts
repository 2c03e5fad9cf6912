/** Items of batches that go to another shard. */
import { setImmediate as turn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import type { HttpCall } from '../../../src/gateway/http/requests/http-call.js';
import {
  HTTP_BATCH_ITEMS_MAX,
  HTTP_BATCH_PROXIED_MAX,
  HTTP_BATCH_PROXIED_QUEUED_MAX,
} from '../../../src/gateway/limits.js';
import { ItemLanes } from '../../../src/gateway/shards/item-lanes.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { loneGateways } from './lone-gateways.js';

const LONG = { 'holdfast-deadline-ms': '60000' };
const take = (name: string) => ({ acquire: { name } });

/** A full batch has come to main, for the shard a, which answers nothing until it is resumed. */
async function stalledShard(t: Test) {
  const { main, a, b, ask } = await loneGateways(t);
  main.move('a/', a);
  main.move('b/', b);
  const seen = { arrived: 0, isStalled: true };
  const settle = a.node.settle.bind(a.node);
  a.node.settle = (...given) => (seen.isStalled ? undefined : settle(...given));
  const receive = a.node.replica.receive.bind(a.node.replica);
  a.node.replica.receive = (...given) => {
    seen.arrived += 1;
    return receive(...given);
  };
  const send = (requests: unknown[]) => ask(main, 'POST /v1/batch', { requests }, LONG);
  const full = send(Array.from({ length: HTTP_BATCH_ITEMS_MAX }, (_, at) => take(`a/${at}`)));
  await waitFor('the first items', () => seen.arrived >= HTTP_BATCH_PROXIED_MAX);
  const resume = async () => {
    seen.isStalled = false;
    t.strictSame((await full).statuses, Array(HTTP_BATCH_ITEMS_MAX).fill(200));
  };
  return { main, ask, send, seen, resume };
}

t.test('only a few items are under way, and they hold up no other shard', async (t) => {
  const { send, seen, resume } = await stalledShard(t);
  t.strictSame((await send([take('b/1'), take('1')])).statuses, [200, 200]);
  t.equal(seen.arrived, HTTP_BATCH_PROXIED_MAX);
  await resume();
});

t.test('a release and a request that comes alone do not wait for them', async (t) => {
  const { main, ask, seen, resume } = await stalledShard(t);
  const requests = [{ release: { lease_id: 'ab'.repeat(16) } }];
  const release = ask(main, 'POST /v1/batch?shard=a', { requests }, LONG);
  const alone = ask(main, 'POST /v1/locks/a%2Falone/acquire', {}, LONG);
  await waitFor('both requests', () => seen.arrived >= HTTP_BATCH_PROXIED_MAX + 2);
  t.equal(seen.arrived, HTTP_BATCH_PROXIED_MAX + 2);
  await resume();
  t.strictSame([(await release).statuses, (await alone).held], [[410], true]);
});

t.test('an item that is still queued at its deadline is refused, and never sent', async (t) => {
  const { main, ask, send, resume } = await stalledShard(t);
  const { results } = await send([{ ...take('a/late'), deadline_ms: 20 }]);
  matchExactly(t, results, [{ error: { code: 'OVERLOADED', outcome: 'none' } }]);
  await resume();
  t.equal((await ask(main, 'GET /v1/locks/a%2Flate')).last_revision, null);
});

function lanesOfOneShard() {
  const lanes = new ItemLanes();
  const seen = { sent: [] as string[], refused: [] as string[], uncounted: 0 };
  const port = { onProxied: () => (seen.uncounted += 1) };
  const call = { head: { deadline: '60000' }, port, isOver: false } as unknown as HttpCall;
  const add = async (tenant: string) => {
    const wasSent = await lanes.run('a', tenant, call, async () => void seen.sent.push(tenant));
    if (!wasSent) seen.refused.push(tenant);
  };
  return { lanes, seen, add };
}

t.test('tenants take turns, none fills the queue, and a refused item stays counted', async (t) => {
  const { seen, add } = lanesOfOneShard();
  const [most, share] = [HTTP_BATCH_PROXIED_QUEUED_MAX, (HTTP_BATCH_PROXIED_QUEUED_MAX * 3) / 4];
  await Promise.all([...Array(most).fill('x'), 'y'].map(add));
  t.strictSame(seen.sent, ['x', 'y', ...Array(share - 1).fill('x')]);
  t.strictSame([seen.refused.length, seen.uncounted], [most - share, share + 1]);
});

t.test('a round of the event loop sends few items, and a close sends none', async (t) => {
  const { lanes, seen, add } = lanesOfOneShard();
  const all = Promise.all(Array(HTTP_BATCH_PROXIED_MAX).fill('x').map(add));
  await turn();
  lanes.close();
  await all;
  t.strictSame([seen.sent.length, seen.refused.length], [4, HTTP_BATCH_PROXIED_MAX - 4]);
});
