/** The load generator must send what the shipped client sends, or it measures another product. */
import t from 'tap';
import { visitLog } from '../../loadtest/cluster/log-count.js';
import { ClosedLoop } from '../../loadtest/loads/closed-loop.js';
import { connect } from '../../src/client/index.js';
import { parseEndpoint } from '../../src/ops/terminal/flag-values.js';
import { CommandKind } from '../../src/schema/commands.js';
import { unpackValue } from '../../src/wire/msgpack/values.js';
import { matchExactly } from '../repo/match-exactly.js';
import { Cluster } from './harness/cluster.js';
import { waitFor } from './harness/wait-for.js';

const NAMES = ['load/0', 'load/1', 'load/2'];
const SESSION = 2;
const WATERMARK = 3;

async function useClient(cluster: Cluster): Promise<void> {
  const client = await connect({ endpoints: cluster.endpoints });
  for (let cycle = 0; cycle < 2; cycle += 1) {
    const leases = await Promise.all(NAMES.map((name) => client.acquire(name)));
    await Promise.all(leases.map((lease) => lease.release()));
  }
  await client.close();
}

async function useGenerator(cluster: Cluster): Promise<void> {
  const leader = { ...parseEndpoint('node', cluster.endpoint(1)), onLost: () => undefined };
  const shape = { connections: 1, inflight: NAMES.length, names: 1_000, sessionTtlMs: 600_000 };
  const load = new ClosedLoop({ leader, ...shape });
  await load.open();
  load.start();
  const { answered } = load.meter;
  await waitFor('two cycles', () => Number(answered[CommandKind.Acquire]) >= 2 * NAMES.length);
  await load.stop();
  await load.close();
}

/** The decoded operations in a log, from each opening of a session to the next. */
function operationsBySession(dataDirectory: string): unknown[][][] {
  const sessions: unknown[][][] = [];
  visitLog(dataDirectory, (data, start, end) => {
    const operation = unpackValue(Uint8Array.from(data), start, end) as unknown[];
    if (operation[0] === CommandKind.SessionOpen) sessions.push([]);
    else sessions.at(-1)?.push(operation);
  });
  return sessions;
}

/** The fields without random ids. */
function fieldsOf(operation: unknown[]): unknown[] {
  return operation.map((field) => (field instanceof Uint8Array ? `${field.length} bytes` : field));
}

t.test('the generator’s acquires and releases have the fields of the client’s', async (t) => {
  const cluster = await Cluster.start({ nodes: 1, test: t });
  await useClient(cluster);
  await useGenerator(cluster);
  await cluster.kill(1);
  const [client, generator] = operationsBySession(cluster.dataDirectory(1)).map((operations) => {
    const acquires = operations.filter(([kind]) => kind === CommandKind.Acquire);
    const releases = operations.filter(([kind]) => kind === CommandKind.Release);
    return {
      sessions: new Set(acquires.map((acquire) => String(acquire[SESSION]))).size,
      acquires: acquires.slice(0, NAMES.length).map(fieldsOf),
      releases: releases.slice(0, NAMES.length).map(fieldsOf),
      isWatermarkRaised: Number(acquires[NAMES.length]?.[WATERMARK]) > 0,
    };
  });
  t.strictSame(generator, client);
  matchExactly(t, client, { sessions: 1, isWatermarkRaised: true });
  t.strictSame([client?.acquires.length, client?.releases.length], [NAMES.length, NAMES.length]);
});
