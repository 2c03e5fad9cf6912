/** The Python and Go clients of the recent releases with current nodes, and the reverse. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import t, { type Test } from 'tap';
import { testConformance } from '../../clients/as-test.js';
import {
  buildOldCommit,
  LAST_RELEASE_COMMIT,
  LEVEL_9_COMMIT,
  testWithOldBuild,
} from '../../model/older-build.js';
import { projectRoot } from '../../repo/paths.js';

const CLIENTS = ['python', 'go'] as const;
/** A node of 0.2.0 needs a connection for each wait, and cannot say that an acquire waits. */
const WAITING = [
  ...['try-and-wait', 'long-wait', 'late-grant', 'abort-wait', 'abort-granted', 'election'],
  ...['silent-wait', 'broken-wait', 'released-nodes', 'dead-process', 'paused-waits', 'close'],
  ...['failover', 'shards-token'],
];

t.setTimeout(0);

async function runOlderClients(t: Test, commit: string): Promise<void> {
  const words = ['grep', '-hoP', "^    id: '\\K[^']+", commit, '--', 'test/clients/scenarios'];
  const only = execFileSync('git', words, { cwd: projectRoot, encoding: 'utf8' })
    .trim()
    .split('\n');
  await testConformance(
    t,
    CLIENTS.map((client) => ({ client, only, commit })),
  );
}

async function waitAtOlderNodes(t: Test, commit: string): Promise<void> {
  const program = path.join(buildOldCommit('whole', commit), 'src/cli/main.js');
  const runs = CLIENTS.map((client) => ({ client, only: WAITING }));
  await testConformance(t, runs, { nodeProgram: () => program, hasSteadyLeader: false });
}

for (const commit of [LEVEL_9_COMMIT, LAST_RELEASE_COMMIT]) {
  const name = commit.slice(0, 7);
  testWithOldBuild(t, `clients of ${name} pass their scenarios`, (t) => runOlderClients(t, commit));
  testWithOldBuild(t, `current clients wait at ${name}`, (t) => waitAtOlderNodes(t, commit));
}
