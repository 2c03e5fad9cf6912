/** A node returns freed memory to the system, without any variable in its environment. */
import { spawn } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { compiledFile } from '../repo/paths.js';
import { Cluster } from './harness/cluster.js';
import { waitFor } from './harness/wait-for.js';

const urlOf = (file: string): string => pathToFileURL(compiledFile(file)).href;
const PROBE = `--import=${urlOf('test/cluster/harness/allocator-probe.ts')}`;
/** Of the 64 MiB that the probe frees. */
const KEPT_MIB_MAX = 24;
const onLinux = { skip: process.platform !== 'linux' && 'the allocator is that of Linux' };

t.test(
  'large buffers leave the resident memory of a node as soon as they are freed',
  onLinux,
  async (t) => {
    const cluster = await Cluster.start({
      test: t,
      nodes: 1,
      nodeFlags: [PROBE],
      nodeEnvironment: () => ({ BLOCK_BYTES: `${1 << 20}` }),
    });
    process.kill(cluster.pid(1), 'SIGUSR2');
    const kept = await waitFor('the probe', () => /^kept at once (\S+)$/m.exec(cluster.output(1)));
    t.ok(Number(kept[1]) < KEPT_MIB_MAX, kept[0]);
    const metrics = await (await fetch(`${cluster.httpUrl(1)}/metrics`)).text();
    for (const state of ['used', 'free', 'mapped']) {
      t.match(metrics, new RegExp(`^holdfast_allocator_bytes{state="${state}"} [1-9]`, 'm'));
    }
    t.equal(await cluster.terminate(1), 'status 0');
  },
);

t.test('the gaps that smaller buffers leave in a heap are returned later', onLinux, async (t) => {
  const program = `
    const { tuneAllocator } = await import(${JSON.stringify(urlOf('src/server/allocator.ts'))});
    await tuneAllocator(console, 20);
    process.stdin.resume();
    process.kill(process.pid, 'SIGUSR2');`;
  const env = { ...process.env, BLOCK_BYTES: `${64 << 10}` };
  const child = spawn(process.execPath, [PROBE, '--input-type=module', '-e', program], { env });
  t.teardown(() => void child.kill());
  let output = '';
  child.stdout.on('data', (chunk) => (output += chunk));
  const isReturned = () => Number(/kept now (\S+)\n$/.exec(output)?.[1]) < KEPT_MIB_MAX;
  await t.resolves(waitFor('the memory to be returned', isReturned));
});
