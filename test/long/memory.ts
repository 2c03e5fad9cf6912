/**
 * Offers more of the largest leases than fit a node's memory, and reports what the nodes then take.
 * At the bound they make a snapshot, replay their history for two readers, and one catches up.
 *
 * `npm run memory -- [--leases 200000] [--memory-max 1GiB]`
 */
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { connect, isHoldfastError } from '../../src/client/index.js';
import { METADATA_BYTES_MAX, NAME_BYTES_MAX } from '../../src/limits.js';
import { bytesOf } from '../../src/ops/terminal/size.js';
import { formatSize } from '../../src/views/format.js';
import { runInProcess } from '../cluster/harness/cli-in-process.js';
import { Cluster } from '../cluster/harness/cluster.js';

const { values } = parseArgs({
  options: {
    leases: { type: 'string', default: '200000' },
    'memory-max': { type: 'string', default: '1GiB' },
  },
});
const { leases: offered = '', 'memory-max': memoryMax = '' } = values;
const cluster = await Cluster.start({
  nodes: 3,
  logLevel: 'warn',
  nodeArguments: () => ['--memory-max', memoryMax, '--log-tail-entries', '10'],
});

/** The most that any running node has had resident, mapped files included. */
function report(stage: string): number {
  const peaks = cluster.runningIds.map((nodeId) => {
    const status = readFileSync(`/proc/${cluster.pid(nodeId)}/status`, 'utf8');
    return Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) * 1_024;
  });
  process.stdout.write(`${stage}: peak resident memory ${peaks.map(formatSize).join(', ')}\n`);
  return Math.max(...peaks);
}

async function snapshot(): Promise<void> {
  const endpoints = cluster.runningIds.map((nodeId) => cluster.endpoint(nodeId)).join();
  const { out, err } = await runInProcess(['snapshot', '--timeout', '60s'], endpoints);
  process.stdout.write(out + err);
}

try {
  await using client = await connect({ endpoints: cluster.endpoints });
  const options = { metadata: new Uint8Array(METADATA_BYTES_MAX), ttlMs: 600_000 };
  let [next, granted, refused, message] = [0, 0, 0, ''];
  const take = async (): Promise<void> => {
    while (next < Number(offered)) {
      try {
        await client.acquire(`${next++}`.padEnd(NAME_BYTES_MAX, '.'), options);
        granted += 1;
      } catch (error) {
        if (!isHoldfastError(error, 'LIMIT') || error.details.field !== 'memory') throw error;
        refused += 1;
        message = error.message;
      }
    }
  };
  await Promise.all(Array.from({ length: 512 }, take));
  process.stdout.write(`${granted} leases granted, ${refused} refused: ${message}\n`);
  const peaks = [report('at the bound')];
  const lagging = await cluster.follower();
  await cluster.terminate(lagging);
  for (let round = 0; round < 2; round += 1) {
    for (let at = 0; at < 20; at += 1)
      await client.admin.disable({ name: `${round}/${at}` }, { actor: 'test', reason: 'entries' });
    await snapshot();
  }
  peaks.push(report('after two snapshots'));
  await cluster.restart(lagging);
  await cluster.settled(120_000);
  peaks.push(report('after a node has caught up'));
  const { revision } = await cluster.status(await cluster.leader());
  const readers = [revision - 20_000, revision - 40_000].map(async (from) => {
    for await (const _ of client.audit({ from: Math.max(1, from) })) break;
  });
  await Promise.all([...readers, snapshot()]);
  peaks.push(report('after reading the history'));
  const isKept = refused > 0 && Math.max(...peaks) <= bytesOf(memoryMax);
  process.stdout.write(`${isKept ? 'within' : 'FAILED: no refusal, or beyond'} ${memoryMax}\n`);
  process.exitCode = isKept ? 0 : 1;
} finally {
  await cluster.close();
}
