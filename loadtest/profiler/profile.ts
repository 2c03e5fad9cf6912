/**
 * `npm run profile`: runs five nodes under load with the leader under a profiler. `cpu` and `heap`
 * need only Node; npm fetches Clinic.js on first use. Results stay out of the history, because
 * profiling slows a node.
 *
 *     npm run profile -- cpu                 # self time by thread, the log thread included
 *     npm run profile -- heap                # who allocates, main thread
 *     npm run profile -- doctor --duration 20
 *     npm run profile -- flame               # pages by Clinic.js, main thread only
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { localNodes } from '../../src/ops/local-cluster/layout.js';
import { projectFile } from '../../test/repo/paths.js';
import { say } from '../meters/window.js';
import { EXIT_USAGE } from '../usage-error.js';
import { profileCluster } from './profile-cluster.js';

const KINDS = ['cpu', 'heap', 'doctor', 'flame'];
const OUTPUT = '.clinic';
/** Away from the ports of `npm start`. */
const BASE_PORT = 7_800;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    options: {
      duration: { type: 'string', default: '10' },
      inflight: { type: 'string', default: '2048' },
    },
    allowPositionals: true,
  });
  const [kind = ''] = positionals;
  if (!KINDS.includes(kind)) {
    say(`usage: npm run profile -- ${KINDS.join('|')} [--duration S] [--inflight I]`);
    return EXIT_USAGE;
  }
  const directory = projectFile(path.join(OUTPUT, `${kind}-${Date.now()}`));
  const load = { seconds: Number(values.duration), inflight: Number(values.inflight) };
  await profileCluster(kind, directory, localNodes(directory, BASE_PORT), load);
  return 0;
}

process.exitCode = await main();
