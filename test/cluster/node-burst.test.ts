/** A burst of waiting HTTP requests must not make a node's later requests outlive their end. */
import http from 'node:http';
import { json } from 'node:stream/consumers';
import t from 'tap';
import { connect } from '../../src/client/index.js';
import { compiledFile } from '../repo/paths.js';
import { Cluster } from './harness/cluster.js';
import { waitFor } from './harness/wait-for.js';

const PRELOAD = compiledFile('test/cluster/old-generation-preload.ts');
const BURST = 2_000;
const CALLERS = 16;
const CYCLES = 8_000;
/** A request takes over 2,000 bytes. Compiling the node's code takes about 250 for each. */
const OLD_BYTES_MAX = 1_000;

t.setTimeout(0);

t.test('after 2,000 requests have waited, few bytes reach the old generation', async (t) => {
  const nodeFlags = ['--import', PRELOAD];
  const cluster = await Cluster.start({ test: t, nodes: 1, nodeFlags });
  const agent = new http.Agent({ keepAlive: true });
  const client = await connect({ endpoints: cluster.endpoints });
  t.teardown(() => agent.destroy());

  const ask = (method: string, path: string, body = ''): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const options = { agent, method, headers: { 'content-type': 'application/json' } };
      const request = http.request(cluster.httpUrl(1) + path, options, (response) => {
        if (response.statusCode === 200) resolve(json(response));
        else reject(new Error(`${method} ${path} was answered ${response.statusCode}`));
      });
      request.on('error', reject).end(body);
    });
  const cycle = async (name: string): Promise<void> => {
    const grant = await ask('POST', `/v1/locks/${name}/acquire`, '{"wait_ms":600000}');
    await ask('DELETE', `/v1/leases/${(grant as { lease_id: string }).lease_id}`);
  };
  const runCycles = async (): Promise<void> => {
    let left = CYCLES;
    const caller = async (_: unknown, at: number): Promise<void> => {
      while (left-- > 0) await cycle(`steady-${at}`);
    };
    await Promise.all(Array.from({ length: CALLERS }, caller));
  };
  const signal = (line: RegExp): Promise<RegExpExecArray> => {
    process.kill(cluster.pid(1), 'SIGUSR2');
    return waitFor(`the line ${line}`, () => line.exec(cluster.output(1)) ?? undefined);
  };

  const names = Array.from({ length: BURST }, (_, at) => `burst-${at}`);
  const held = await Promise.all(names.map((name) => client.acquire(name, { ttlMs: 600_000 })));
  const burst = Promise.all(names.map(cycle));
  await waitFor('all to wait', async () => {
    const metrics = await (await fetch(`${cluster.httpUrl(1)}/metrics`)).text();
    return metrics.includes(`\nholdfast_waits ${BURST}\n`);
  });
  await Promise.all(held.map((lease) => lease.release()));
  await burst;
  await client.close();
  // Only optimised code allocates in the old generation directly.
  await runCycles();
  await signal(/old generation: counting/);
  await runCycles();
  const [, bytes] = await signal(/old generation: (\d+) bytes/);
  const each = Math.round(Number(bytes) / (2 * CYCLES));
  t.ok(each < OLD_BYTES_MAX, `${each} bytes for each operation`);
});
