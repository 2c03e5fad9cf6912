/** Runs each omission's scenario against a copy of a client that lacks the rule. */
import { buildAdapter } from '../adapters/build.js';
import { SCENARIOS, type Suite, subjectOf } from '../suite.js';
import type { Teardown } from '../teardown.js';
import { GO } from './go.js';
import { JAVA } from './java.js';
import { OMISSIONS, type Omission } from './omissions.js';
import { PYTHON } from './python.js';

export const PLANTS = { python: PYTHON, go: GO, java: JAVA };

/** Prints a line for each omission of the given scenarios. Returns whether all were caught. */
export async function runPlanted(
  suite: Suite,
  teardown: Teardown,
  language: keyof typeof PLANTS,
  scenarioIds: readonly string[],
): Promise<boolean> {
  const all = Object.keys(OMISSIONS) as Omission[];
  const omissions = all.filter((each) => scenarioIds.includes(OMISSIONS[each][0]));
  let caught = 0;
  const scenarioOf = (omission: Omission) =>
    SCENARIOS.find(({ id }) => id === OMISSIONS[omission][0])!;
  await suite.schedule(omissions, scenarioOf, async (omission) => {
    const [id, failure] = OMISSIONS[omission];
    const patches = PLANTS[language][omission];
    const command = await buildAdapter(language, teardown.directory(), {
      patches,
      clock: suite.clock,
    });
    const { status, detail } = await suite.run(await subjectOf(command), scenarioOf(omission));
    // Another failure would show only that the patch broke the client.
    const isCaught = status === 'failed' && failure.test(detail);
    if (isCaught) caught += 1;
    console.log(`${isCaught ? 'caught' : 'MISSED'}  without ${omission}`);
    console.log(`        ${id} ${status}: ${detail.split('\n')[0]}`);
  });
  console.log(`${language}: ${caught} of ${omissions.length} omissions caught`);
  return caught === omissions.length;
}
