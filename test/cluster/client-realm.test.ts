/** Vitest's jsdom environment has a global Uint8Array of which a Buffer is no instance. */
import { execFile } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import t from 'tap';
import { compiledFile } from '../repo/paths.js';
import { Cluster } from './harness/cluster.js';

const PROGRAM = `
  import { runInNewContext } from 'node:vm';
  globalThis.Uint8Array = runInNewContext('Uint8Array');
  const { connect } = await import('${pathToFileURL(compiledFile('src/client/index.ts'))}');
  const patient = { deadlineMs: 60_000 };
  const client = await connect({ endpoints: process.argv[1], ...patient });
  const terms = { ttlMs: 600_000, metadata: Buffer.from('mine'), ...patient };
  await client.withLock('job', terms, async ({ token }) => {
    const { holder } = await client.get('job', patient);
    console.log(holder.token === token, Buffer.from(holder.metadata).toString());
  });
  await client.close();`;

t.test('the client works where the global Uint8Array is of another realm', async (t) => {
  const { endpointList } = await Cluster.start({ test: t, nodes: 1 });
  const words = ['--input-type=module', '-e', PROGRAM, endpointList];
  t.equal((await promisify(execFile)(process.execPath, words)).stdout, 'true mine\n');
});
