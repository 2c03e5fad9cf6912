/** The four clients of the last release work with current nodes, and the reverse. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import t from 'tap';
import { LANGUAGES } from '../../clients/adapters/build.js';
import { testConformance } from '../../clients/as-test.js';
import { SCENARIOS } from '../../clients/suite.js';
import { buildOldCommit, LAST_RELEASE_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { projectRoot } from '../../repo/paths.js';

const commit = LAST_RELEASE_COMMIT;
/** Together these use each kind of request, and none waits for a TTL. */
const SAMPLE = [
  ...['try-and-wait', 'abort-wait', 'broken-wait', 'election', 'watch', 'batch-lost', 'close'],
  ...['namespace-prefix', 'ticket', 'failover', 'shards-token'],
];

/** The scenarios of that release that the suite still has. */
function releasedScenarios(): string[] {
  const words = ['grep', '-hoP', "^ +id: '\\K[^']+", commit, '--', 'test/clients/scenarios'];
  const ids = execFileSync('git', words, { cwd: projectRoot, encoding: 'utf8' }).split('\n');
  return SCENARIOS.map(({ id }) => id).filter((id) => ids.includes(id));
}

t.setTimeout(0);

testWithOldBuild(t, 'the clients of the last release pass their scenarios', async (t) => {
  const only = releasedScenarios();
  t.strictSame(
    SAMPLE.filter((id) => !only.includes(id)),
    [],
    'the scenarios of the release were found',
  );
  await testConformance(
    t,
    LANGUAGES.map((client) => ({ client, only, commit })),
  );
});

testWithOldBuild(t, 'the current clients work with nodes of the last release', async (t) => {
  const program = path.join(buildOldCommit('whole', commit), 'src/cli/main.js');
  const runs = LANGUAGES.map((client) => ({ client, only: [...SAMPLE, 'proclaim'] }));
  await testConformance(t, runs, { nodeProgram: () => program, hasSteadyLeader: false });
});
