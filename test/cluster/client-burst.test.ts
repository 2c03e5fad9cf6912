/** A burst at the start of a program must not make its later requests outlive their end. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import t from 'tap';
import { compiledFile } from '../repo/paths.js';
import { sized } from '../repo/size.js';
import { Cluster } from './harness/cluster.js';

const PROGRAM = compiledFile('test/cluster/burst-program.ts');
/** A request and its lease take about 1,500 bytes for each operation. */
const OLD_BYTES_MAX = 250;

t.setTimeout(0);

t.test('after 5,000 locks at once, few bytes reach the old generation', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 1, hasHttp: false });
  for (const way of sized(['acquire'], ['acquire', 'withLock'])) {
    const words = [PROGRAM, cluster.endpointList, way, '5000', '6000'];
    const { stdout } = await promisify(execFile)(process.execPath, words);
    t.match(stdout, /^\d+\n$/);
    t.ok(Number(stdout) < OLD_BYTES_MAX, `${way}: ${stdout.trim()} bytes for each operation`);
  }
});
