/** The scenarios of shortages find two known faults in the clients of 0.6.0. */
import { cpSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { buildAdapter, copyDirectory } from '../../clients/adapters/build.js';
import { JAVA_ADAPTER, javaCommand } from '../../clients/adapters/java.js';
import { SCENARIOS, Suite, subjectOf } from '../../clients/suite.js';
import { Teardown } from '../../clients/teardown.js';
import { TestClock } from '../../cluster/harness/test-clock.js';
import { testWithOldBuild, VERSION_0_6_COMMIT } from '../../model/older-build.js';
import { projectFile } from '../../repo/paths.js';

const commit = VERSION_0_6_COMMIT;

/** Only the current adapter can fill the heap. */
async function releasedJava(directory: string): Promise<string[]> {
  await copyDirectory('src/clients/java', directory, commit);
  const adapter = projectFile(`src/clients/java/${JAVA_ADAPTER}`);
  cpSync(adapter, path.join(directory, JAVA_ADAPTER), { recursive: true });
  return javaCommand(directory, false, false);
}

const releasedTypeScript = (directory: string) => buildAdapter('typescript', directory, { commit });

/** Either the client's own window stays full, or the cluster refuses what lies beyond it. */
const JAM = /^(LIMIT: the quota .*window|BAD_REQUEST: the quota .*acknowledged)/;

const FAULTS = [
  ['the jam in TypeScript', releasedTypeScript, 'shortage-quotas', JAM],
  ['the jam in Java', releasedJava, 'shortage-quotas', JAM],
  ['the dead thread in Java', releasedJava, 'shortage-process', /^a full heap/],
] as const;

t.setTimeout(0);

for (const [fault, build, id, symptom] of FAULTS) {
  testWithOldBuild(t, `${id} finds ${fault}`, async (t) => {
    await using teardown = new Teardown();
    const subject = await subjectOf(await build(teardown.directory()));
    // The adapter refuses threads through a field that this release lacks.
    const features = subject.features.filter((feature) => feature !== 'thread_limit');
    const scenario = SCENARIOS.find((each) => each.id === id)!;
    const suite = new Suite(teardown, new TestClock(false));
    const { status, detail } = await suite.run({ ...subject, features }, scenario);
    t.equal(status, 'failed');
    t.match(detail, symptom);
  });
}
