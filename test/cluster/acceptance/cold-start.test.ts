/**
 * Five nodes whose code is not compiled yet get far more work than they can do. They may refuse it,
 * but must keep their leader. Each cluster is flooded when it is new, and again after a restart.
 *
 * A real node has cores of its own, while these share theirs with each other and with the load. So
 * the followers do not count the time in which the leader waited for a core.
 */
import { setTimeout as delay } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { Secured } from '../../../loadtest/cluster/secured.js';
import { sized } from '../../repo/size.js';
import { Cluster } from '../harness/cluster.js';
import { Flood } from '../harness/flood.js';

const OPERATIONS_PER_S = 600_000;
const FLOOD_MS = 5_000;
/** The flood was an overload if the nodes were this many operations behind at some time. */
const BACKLOG_LEAST = 65_536;

/** The numbers of connections at the first start and after the restart. */
const CASES = [
  { hasTlsAndAuth: true, first: 64, returning: 256 },
  { hasTlsAndAuth: false, first: 8, returning: 2_000 },
  { hasTlsAndAuth: true, first: 8, returning: 1_000 },
  { hasTlsAndAuth: false, first: 64, returning: 256 },
  { hasTlsAndAuth: true, first: 256, returning: 64 },
].slice(0, sized(1, 5));

t.setTimeout(0);

async function flood(t: Test, cluster: Cluster, secured: Secured, connections: number) {
  const leaderId = await cluster.leader();
  const { term } = await cluster.status(leaderId);
  const load = new Flood(cluster.endpoint(leaderId), secured.credentials, connections);
  await load.start(OPERATIONS_PER_S);
  await delay(FLOOD_MS);
  await load.stop();
  const { operations, refusals, firstWrong } = load.meter;
  t.equal(load.whyLost, '', 'the leader served throughout');
  t.equal(firstWrong, '');
  t.ok(operations > 0, `${operations} operations succeeded, and ${refusals} were refused`);
  t.ok(load.backlogMost >= BACKLOG_LEAST, `overload: ${load.backlogMost} requests were unanswered`);
  t.strictSame(
    (await cluster.settled()).map((status) => [status.leaderId, status.term]),
    cluster.nodeIds.map(() => [leaderId, term]),
    'there was no election',
  );
}

for (const { hasTlsAndAuth, first, returning } of CASES) {
  const name = `${hasTlsAndAuth ? 'TLS' : 'plain text'}: ${first}, then ${returning} connections`;
  t.test(name, async (t) => {
    const secured = new Secured({ hasTlsAndAuth, hasEncryption: false });
    const cluster = await Cluster.start({
      ...secured.clusterOptions,
      test: t,
      hasSteadyLeader: true,
      nodeEnvironment: () => ({ HOLDFAST_TEST_EXCUSES_ONLY_CORE_WAITS: '1' }),
      hasSourceMaps: false,
    });
    await secured.enableAuth(cluster);
    await flood(t, cluster, secured, first);
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)));
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.restart(nodeId)));
    await flood(t, cluster, secured, returning);
  });
}
