/** The seeded programs of Java users find three known faults in the client of 0.6.0. */
import { cpSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { copyDirectory } from '../../clients/adapters/build.js';
import { Teardown } from '../../clients/teardown.js';
import { testWithOldBuild, VERSION_0_6_COMMIT } from '../../model/older-build.js';
import { maven } from '../../repo/java.js';
import { projectFile } from '../../repo/paths.js';
import { startSite, takeReports } from './java-site.js';

const FAULTS = [
  ['a close frees a plain lease', 'aCloseFreesNoLockEvenWithoutAGuard', 'RESOURCE'],
  ['a returned future runs without the lock', 'noWorkRunsWithoutItsLock', 'RETURNED_STAGE'],
  ['an inline block gets a new token', 'noProgramWritesOldDataWithANewToken', 'inline'],
] as const;

t.setTimeout(0);

testWithOldBuild(t, 'the seeded programs lose deposits with the client of 0.6.0', async (t) => {
  t.setTimeout(0);
  await using test = new Teardown();
  const module = path.join(test.directory(), 'java');
  await copyDirectory('src/clients/java', module, VERSION_0_6_COMMIT);
  for (const type of ['UsersProgram', 'UsersProgramsTest']) {
    const file = `src/test/java/holdfast/${type}.java`;
    cpSync(projectFile(`src/clients/java/${file}`), path.join(module, file));
  }
  await maven(module, ['test-compile']);
  const environment = { ...(await startSite(test)), TEST_SEEDS: '48' };
  const only = `-Dtest=UsersProgramsTest#${FAULTS.map(([, name]) => name).join('+')}`;
  await t.rejects(
    maven(module, ['surefire:test', only], { environment }),
    /There are test failures/,
  );
  const problems = new Map(takeReports(path.join(module, 'target/surefire-reports')));
  for (const [fault, name, form] of FAULTS) {
    t.match(problems.get(name), new RegExp(`a deposit is lost; seed .*${form}`), fault);
  }
});
