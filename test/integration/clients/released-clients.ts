/** Runs the Python, Go and Java clients of a release with current nodes, and the reverse. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import type { Test } from 'tap';
import { LANGUAGES } from '../../clients/adapters/build.js';
import { type ConformanceChoice, testConformance } from '../../clients/as-test.js';
import {
  buildOldCommit,
  LEVEL_9_COMMIT,
  LEVEL_10_COMMIT,
  testWithOldBuild,
} from '../../model/older-build.js';
import { projectRoot } from '../../repo/paths.js';

const CLIENTS = ['python', 'go'] as const;
const RELEASES_WITHOUT_JAVA = [LEVEL_9_COMMIT, LEVEL_10_COMMIT];
/** A node of 0.2.0 needs a connection for each wait, and cannot say that an acquire waits. */
const WAITING = [
  ...['try-and-wait', 'long-wait', 'late-grant', 'abort-wait', 'abort-granted', 'election'],
  ...['silent-wait', 'broken-wait', 'released-nodes', 'dead-process', 'paused-waits', 'close'],
  ...['failover', 'shards-token'],
];
const PASSING = ['namespace', 'namespace-prefix', 'ticket', 'ticket-replay', 'ticket-refusals'];

async function runOlderClients(t: Test, commit: string): Promise<void> {
  const words = ['grep', '-hoP', "^    id: '\\K[^']+", commit, '--', 'test/clients/scenarios'];
  const only = execFileSync('git', words, { cwd: projectRoot, encoding: 'utf8' })
    .trim()
    .split('\n');
  const runs: ConformanceChoice[] = CLIENTS.map((client) => ({ client, only, commit }));
  if (!RELEASES_WITHOUT_JAVA.includes(commit)) runs.push({ client: 'java', only, commit });
  await testConformance(t, runs);
}

async function waitAtOlderNodes(t: Test, commit: string): Promise<void> {
  const program = path.join(buildOldCommit('whole', commit), 'src/cli/main.js');
  const runs: ConformanceChoice[] = CLIENTS.map((client) => ({ client, only: WAITING }));
  if (commit !== LEVEL_9_COMMIT) {
    runs.push(...LANGUAGES.map((client) => ({ client, only: [...PASSING, 'ticket-shards'] })));
    runs.push({ client: 'java', only: WAITING });
  }
  await testConformance(t, runs, { nodeProgram: () => program, hasSteadyLeader: false });
}

/** Declares both tests for the release with this commit. */
export function testReleasedClients(t: Test, commit: string): void {
  const name = commit.slice(0, 7);
  t.setTimeout(0);
  testWithOldBuild(t, `clients of ${name} pass their scenarios`, (t) => runOlderClients(t, commit));
  testWithOldBuild(t, `current clients work with ${name}`, (t) => waitAtOlderNodes(t, commit));
}
