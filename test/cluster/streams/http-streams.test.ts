import t from 'tap';
import { WebSocket } from 'ws';
import { matchExactly } from '../../repo/match-exactly.js';
import { measuredCounters } from '../../unit/observe/metrics-text.js';
import { pass, sized } from '../acceptance/size.js';
import { Cluster } from '../harness/cluster.js';
import { FrameClient } from '../harness/frame-client.js';
import { HttpClient, SseClient, type SseMessage } from '../harness/http-client.js';
import { outOfSequence } from '../harness/revision-gaps.js';
import { waitFor } from '../harness/wait-for.js';

const TTL_MS = 3_600_000;
/** Of each worker between two rounds, so that the load does not take a whole core. */
const PAUSE_MS = sized(40, 0);

const cluster = await Cluster.start({ test: t, nodes: sized(3, 5) });
const client = new HttpClient();
t.teardown(() => client.close());
let keys = 0;

function key(): Record<string, string> {
  keys += 1;
  return { 'idempotency-key': `streams-${keys}` };
}

async function holdAndRelease(base: string, name: string): Promise<void> {
  const path = `${base}/v1/locks/${encodeURIComponent(name)}/acquire`;
  const granted = await client.post(path, { ttl_ms: TTL_MS }, key());
  t.equal(granted.status, 200, granted.text);
  await client.delete(`${base}/v1/leases/${granted.json.lease_id}`);
}

t.test('the binary protocol in WebSocket messages, by a public WebSocket client', async (t) => {
  const leader = await cluster.leader();
  const socket = await new FrameClient(cluster.httpUrl(leader)).open();
  t.teardown(() => socket.socket.terminate());
  const hello = socket.frame(1, [1, 1, 'browser', null]);
  const watch = socket.frame(2, [11, null, 'ws/']);
  const acquire = socket.frame(3, [36, 'ws-1', null, null, null, 'ws/a', TTL_MS]);
  socket.socket.send(Buffer.concat([hello, watch]));
  socket.socket.send(acquire);
  t.equal((await socket.reply(1)).code, 0);
  const granted = await socket.reply(3);
  t.equal(granted.code, 0);
  const events = (): unknown[] =>
    socket.replies.filter((each) => each.code === 2).flatMap((each) => each.fields[0] as unknown[]);
  await waitFor('the event', () => (events().length > 0 ? true : null));
  t.equal(events().length, 1);
  matchExactly(t, events(), [
    [granted.fields[2], 1, 'ws/a', granted.fields[1], 0, 0, Number, Number],
  ]);
  const text = await new FrameClient(cluster.httpUrl(leader)).open();
  text.socket.send('hello');
  await waitFor('the end of who sends text', () => text.closed || null);
  t.equal(text.closed, 1_003);
  const torn = await new FrameClient(cluster.httpUrl(leader)).open();
  torn.socket.send(hello.subarray(0, 7));
  await waitFor('the end of who sends half a frame', () => torn.closed || null);
  matchExactly(t, torn.replies[0], { correlation: 0, code: 23 });
  const evil = new WebSocket(`${cluster.httpUrl(leader).replace('http', 'ws')}/v1/ws`, {
    origin: 'http://evil.example',
  });
  const refusal = await new Promise<string>((resolve) => {
    evil.on('error', (error) => resolve(error.message));
  });
  t.match(refusal, /403/, 'a page of another site gets no WebSocket');
});

t.test(
  'events as server-sent events and as JSON messages, from a revision, on any node',
  async (t) => {
    const base = cluster.httpUrl(await cluster.follower());
    const lock = new SseClient(`${base}/v1/locks/sse%2Fa/watch`);
    const prefix = new SseClient(`${base}/v1/watch?prefix=sse%2F`);
    t.teardown(() => lock.close());
    t.teardown(() => prefix.close());
    await waitFor('both to begin', () => (lock.messages[0] && prefix.messages[0] ? true : null));
    await holdAndRelease(base, 'sse/a');
    await holdAndRelease(base, 'sse/b');
    await waitFor('the events', () => lock.events.length >= 2 && prefix.events.length >= 4);
    t.same(
      lock.events.map((each) => each.event),
      ['granted', 'ended'],
    );
    matchExactly(t, lock.events[1]?.data, { name: 'sse/a', cause: 'released' });
    t.same(
      prefix.events.map((each) => each.data.name),
      ['sse/a', 'sse/a', 'sse/b', 'sse/b'],
    );
    const from = prefix.events[1]?.id ?? '';
    for (const nodeId of cluster.nodeIds) {
      const other = cluster.httpUrl(nodeId);
      const again = new SseClient(`${other}/v1/watch?prefix=sse%2F`, { 'last-event-id': from });
      const got = new SseClient(`${other}/v1/locks/sse%2Fb?revision=${Number(from) + 1}`);
      await waitFor('the rest', () => (again.events.length >= 2 && got.events.length >= 2) || null);
      t.same(again.events, prefix.events.slice(2), 'Last-Event-ID goes on where it was');
      t.same(got.events, prefix.events.slice(2), '?revision= is the same');
      again.close();
      got.close();
    }
    const messages: { event: string; data: { name: string } }[] = [];
    const socket = new WebSocket(`${base.replace('http', 'ws')}/v1/watch?revision=1`);
    t.teardown(() => socket.terminate());
    socket.on('message', (data) => messages.push(JSON.parse(String(data))));
    const seen = (): SseMessage['data'][] =>
      messages.filter((each) => each.event !== 'progress' && each.data.name.startsWith('sse/'));
    await waitFor('JSON messages', () => (seen().length >= 4 ? true : null));
    t.same(
      seen().map((each) => each.data),
      prefix.events.map((each) => each.data),
    );
    const snapshot = new SseClient(`${base}/v1/watch?snapshot=true`);
    t.teardown(() => snapshot.close());
    await waitFor('a snapshot', () => snapshot.events.find((each) => each.event === 'snapshot'));
  },
);

t.test('leaders are killed in the middle: streams go on, a key has one effect', async (t) => {
  const witness = await cluster.follower();
  const base = cluster.httpUrl(witness);
  const stream = new SseClient(`${base}/v1/watch?revision=1`);
  t.teardown(() => stream.close());
  let stops = false;
  let granted = 0;
  const failures = new Map<string, number>();
  const worker = async (lane: number): Promise<void> => {
    for (let round = 0; !stops; round += 1) {
      await pass(PAUSE_MS);
      const path = `${base}/v1/locks/kill%2F${lane}/acquire`;
      const headers = { 'idempotency-key': `kill-${lane}-${round}` };
      for (;;) {
        const answer = await client.post(path, { ttl_ms: TTL_MS }, headers);
        if (answer.status === 200) {
          granted += 1;
          let status = 0;
          while (status !== 200) {
            const { lease_id } = answer.json;
            status = (await client.delete(`${base}/v1/leases/${lease_id}`)).status;
          }
          break;
        }
        const { code, retryable } = answer.json.error;
        failures.set(code, (failures.get(code) ?? 0) + 1);
        t.ok(retryable, answer.text);
        await pass(20);
      }
    }
  };
  const workers = [0, 1, 2, 3].map(worker);
  for (let kill = 0; kill < 2; kill += 1) {
    const before = granted;
    await waitFor('work to go on', () => (granted > before + 20 ? true : null));
    const leader = await cluster.leader();
    if (leader === witness) break;
    await cluster.kill(leader);
    await cluster.leaderOtherThan(leader);
    const after = granted;
    await waitFor('work to go on again', () => (granted > after + 20 ? true : null));
    await cluster.restart(leader);
  }
  stops = true;
  await Promise.all(workers);
  // The leader has applied what the workers were told; the witness may learn of it a beat later.
  const leaderUrl = cluster.httpUrl(await cluster.leader());
  const { json } = await client.get(`${leaderUrl}/v1/cluster/status`);
  await waitFor('the stream to be there', () => {
    return Number(stream.messages.at(-1)?.id) >= json.revision ? true : null;
  });
  const kills = stream.events.filter((each) => String(each.data.name).startsWith('kill/'));
  const grants = kills.filter((each) => each.event === 'granted');
  t.equal(grants.length, granted, `one grant for each key; refusals ${[...failures].join(' ')}`);
  t.equal(kills.length, 2 * granted, 'and one end');
  t.same(
    outOfSequence(stream.events.map(({ id, data }) => ({ ...data, revision: Number(id) }))),
    [],
    'every event from the first on, once, in order',
  );
  const late = new SseClient(`${cluster.httpUrl(cluster.nodeIds[0] ?? 0)}/v1/watch?revision=1`);
  t.teardown(() => late.close());
  await waitFor('a late one to catch up', () => late.events.length >= stream.events.length || null);
  t.same(late.events, stream.events, 'another node tells the same');
});

t.test('metrics have a row for every counter', async (t) => {
  const status = await cluster.status(await cluster.leader());
  const counters = Object.keys(status.counters);
  t.ok(counters.length > 20);
  const elsewhere = /^((match_index|feature_level|link)_\d+|grace_ms_left|stalled)$/;
  const configured = ['http_port', 'heartbeat_ms', 'election_timeout_ms'];
  // The metrics stalled, ready and free_results show the states that these explain.
  const causes = ['disk_slow', 'stuck', 'results_paced'];
  const known = new Set([...measuredCounters(), ...configured, ...causes]);
  const missing = counters.filter((name) => !known.has(name) && !elsewhere.test(name));
  t.same(missing, []);
  const { text } = await client.get(`${cluster.httpUrl(status.nodeId)}/metrics`);
  t.match(text, /^holdfast_restore_grace_seconds 0$/m);
  t.match(text, /^holdfast_peer_link_up\{peer="\d"\} 1$/m);
  t.match(text, /^holdfast_ready 1$/m, 'a stalled node shows as not ready');
  t.match(text, /^holdfast_match_index\{peer="\d"\} \d+$/m);
});
