/** The TypeScript client, HTTP and the commands, with numbers beyond 2^32 and times of months. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { repeatCanary } from '../../../src/ops/drills/canary.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { loneShards } from '../client/shards/lone-shards.js';
import { numbersFrom } from './aged.js';
import { agedNode, EDGE } from './aged-node.js';

/** Longer than a timer of Node.js can be, and than 2^31 ms. */
const DAYS_40_MS = 40 * 86_400_000;

const overflows: string[] = [];
process.on('warning', ({ name, message }) => {
  if (name === 'TimeoutOverflowWarning') overflows.push(message);
});

t.test('the client keeps a lease and a watch across the edge', async (t) => {
  const { endpoints, passEdge } = await agedNode(t);
  await using client = await connect({ endpoints, deadlineMs: 60_000 });
  const held = await client.acquire('job/held', { holdMsMax: DAYS_40_MS, ttlMs: 600_000 });
  passEdge();
  await held.renew();
  const tokens = [held.token];
  for (const at of [1, 2]) tokens.push((await client.acquire(`job/${at}`)).token);
  t.strictSame(tokens, numbersFrom(EDGE - 1, 3));
  const watched: number[] = [];
  for await (const event of client.watchPrefix('job/', { fromRevision: EDGE - 1 })) {
    if (event.type === 'granted' && watched.push(event.token) === 3) break;
  }
  t.strictSame(watched, tokens);
  t.equal((await client.get('job/2')).holder?.token, EDGE + 1);
  t.notOk(held.signal.aborted);
  t.strictSame(overflows, []);
});

t.test('HTTP and the commands show and take such numbers', async (t) => {
  const { endpoints, url, passEdge } = await agedNode(t);
  const post = async (path: string, body: object) => {
    const headers = { 'content-type': 'application/json', connection: 'close' };
    const response = await fetch(url + path, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    });
    return JSON.parse(await response.text());
  };
  passEdge();
  const grants = [];
  for (const name of ['a', 'b', 'c']) grants.push(await post(`/v1/locks/${name}/acquire`, {}));
  t.strictSame(
    grants.map((grant) => grant.fencing_token),
    numbersFrom(EDGE - 1, 3),
  );
  t.ok(grants[2].cluster_time > EDGE && grants[2].expires_at > grants[2].cluster_time);
  const run = async (...words: string[]) => (await runInProcess(words, endpoints)).out;
  t.match(await run('get', 'c'), `${EDGE + 1}`);
  t.equal(JSON.parse(await run('get', 'c', '--json')).holder.fencing_token, EDGE + 1);
  t.match(await run('ls'), `${EDGE}`);
  const force = (token: number) =>
    runInProcess(
      ['admin', 'force-release', 'c', '--token', `${token}`, '--reason', 'a'],
      endpoints,
    );
  t.not((await force(1)).status, 0, 'a token is not compared by its low bits');
  t.equal((await force(EDGE + 1)).status, 0);
});

t.test('a lease with a maximum hold of 40 days outlives the longest timer', async (t) => {
  const { connect: connectFake, run, clock } = loneShards();
  const client = await connectFake();
  const lease = await run(client.acquire('a', { holdMsMax: DAYS_40_MS }));
  const waiting = client.acquire('a', { waitMs: Number.POSITIVE_INFINITY });
  // The fake clock throws for a timer that Node.js would fire at once.
  await clock.advance(70_000);
  t.notOk(lease.signal.aborted);
  await run(lease.release());
  t.ok((await run(waiting)).token > lease.token);
});

t.test('a canary with an interval of 40 days runs once', async (t) => {
  const stop = new AbortController();
  const counting = repeatCanary(DAYS_40_MS, stop.signal, async () => true);
  // A timer that overflows fires after 1 ms, and so before this one.
  await new Promise((resolve) => setImmediate(() => setTimeout(resolve, 20)));
  stop.abort();
  t.strictSame([await counting, overflows], [{ runs: 1, failed: 0 }, []]);
});
