/** The Python and Go clients of the last release with current nodes, and the reverse. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';
import { buildOldCommit, LAST_RELEASE_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { projectRoot } from '../../repo/paths.js';

const CLIENTS = ['python', 'go'] as const;
/** A released node needs a connection for each wait, and cannot say that an acquire waits. */
const WAITING = [
  ...['try-and-wait', 'long-wait', 'late-grant', 'abort-wait', 'abort-granted', 'election'],
  ...['silent-wait', 'broken-wait', 'released-nodes', 'dead-process', 'paused-waits', 'close'],
  ...['failover', 'shards-token'],
];

t.setTimeout(0);

testWithOldBuild(t, 'released clients pass the scenarios of their release', async (t) => {
  const commit = LAST_RELEASE_COMMIT;
  const words = ['grep', '-hoP', "^    id: '\\K[^']+", commit, '--', 'test/clients/scenarios'];
  const only = execFileSync('git', words, { cwd: projectRoot, encoding: 'utf8' })
    .trim()
    .split('\n');
  await testConformance(
    t,
    CLIENTS.map((client) => ({ client, only, commit })),
  );
});

testWithOldBuild(t, 'current clients wait at released nodes', async (t) => {
  const program = path.join(buildOldCommit('whole', LAST_RELEASE_COMMIT), 'src/cli/main.js');
  const runs = CLIENTS.map((client) => ({ client, only: WAITING }));
  await testConformance(t, runs, { nodeProgram: () => program, hasSteadyLeader: false });
});
