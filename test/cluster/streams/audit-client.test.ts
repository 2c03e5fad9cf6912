/** Readers of the audit stream over real nodes that are killed: each event at least once. */

import t from 'tap';
import { type AuditCheckpoint, type AuditEvent, connect } from '../../../src/client/index.js';
import { sized } from '../acceptance/size.js';
import { Cli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';
import { compact, NO_LOG_TAIL } from '../harness/compact.js';
import { outOfSequence, withoutJumps } from '../harness/revision-gaps.js';
import { waitFor } from '../harness/wait-for.js';

const NO_HISTORY = [...NO_LOG_TAIL, '--history-mib', '0'];

const shared = await Cluster.start({ test: t, nodes: 3 });
const sharedClient = await connect({ endpoints: shared.endpoints });
t.teardown(() => sharedClient.close());

t.test('a consumer that ends and begins again has every event once, over kills', async (t) => {
  const [cluster, client] = [shared, sharedClient];
  const told: AuditEvent[] = [];
  let checkpoint: AuditCheckpoint | undefined;
  /** Reads until it is stopped; what it has stored is all that the next one knows. */
  const consume = async (signal: AbortSignal): Promise<void> => {
    const place = checkpoint === undefined ? { from: 'oldest' as const } : { checkpoint };
    for await (const page of client.audit({ ...place, pageSize: 7, signal })) {
      told.push(...page.events);
      checkpoint = JSON.parse(JSON.stringify(page.checkpoint));
    }
  };
  let granted = 0;
  for (const victim of cluster.nodeIds) {
    const stop = new AbortController();
    const consuming = consume(stop.signal);
    for (let at = 0; at < 5; at += 1) {
      await (await client.acquire(`a/${victim}/${at}`, { session: null })).release();
    }
    await cluster.kill(victim);
    await cluster.leader();
    await (await client.acquire(`while/${victim}`, { session: null })).release();
    granted += 6;
    await waitFor('what happened', () => withoutJumps(told).length >= 2 * granted);
    stop.abort();
    await consuming;
    await cluster.restart(victim);
    await cluster.settled();
  }
  t.same(outOfSequence(told), []);
  t.equal(withoutJumps(told).length, 2 * granted);
  t.equal(new Set(told.map((event) => event.id)).size, told.length);
  t.same(
    withoutJumps(told).map((event) => event.command),
    withoutJumps(told).map(({ type }) => (type === 'granted' ? 'acquire' : 'release')),
  );
});

t.test('the command goes on at another member when its one endpoint is lost', async (t) => {
  const [cluster, client] = [shared, sharedClient];
  const lost = await cluster.leader();
  const words = [
    '--follow',
    '--from',
    '1',
    '--timeout',
    '60s',
    '--endpoints',
    cluster.endpoint(lost),
  ];
  const audit = new Cli(t, ['audit', ...words]);
  await client.withLock('before', {}, async () => undefined);
  await waitFor('an event', () => audit.out.includes('before'));
  await cluster.kill(lost);
  await client.withLock('after', { deadlineMs: 60_000 }, async () => undefined);
  await waitFor('an event from another node', () => audit.out.includes('after'));
  t.equal(audit.child.exitCode, null, audit.err);
  await client.close();
  await cluster.close();
});

t.test('COMPACTED says from where the nodes still have it', async (t) => {
  const cluster = await Cluster.start({
    test: t,
    nodes: sized(2, 3),
    nodeArguments: () => NO_HISTORY,
  });
  const client = await connect({ endpoints: cluster.endpoints });
  t.teardown(() => client.close());
  for (let at = 0; at < 10; at += 1) {
    await (await client.acquire(`a/${at}`, { session: null })).release();
  }
  await compact(cluster);
  // What is in memory is told from there: a node that starts anew has only what is on its disk.
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.restart(nodeId)));
  await cluster.leader();
  const oldest = await waitFor('the cut', async () => {
    try {
      for await (const _ of client.audit({ from: 1, follows: false, deadlineMs: 20_000 })) return 0;
    } catch (error) {
      const { code, details } = error as { code: string; details: { oldestRevision: number } };
      if (code === 'COMPACTED') return details.oldestRevision;
      throw error;
    }
    return 0;
  });
  t.ok(oldest > 1);
  // Options that began since may have moved every event so far out of the log.
  const { revision: last } = await (await client.acquire('b', { session: null })).release();
  // A node that does not lead may be asked before it has applied that.
  const events = await waitFor('what is left, to its end', async () => {
    const found: AuditEvent[] = [];
    for await (const page of client.audit({ from: 'oldest', follows: false })) {
      found.push(...page.events);
    }
    return found.at(-1)?.revision === last ? found : null;
  });
  t.same(outOfSequence(events.slice(1), events[0]?.revision), []);
});
