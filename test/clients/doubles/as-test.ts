/** Runs the conformance scenarios with a real client and its test double. */
import type { Test } from 'tap';
import { TestClock } from '../../cluster/harness/test-clock.js';
import { buildAdapter } from '../adapters/build.js';
import { NotApplicable, type Scenario } from '../scene.js';
import { SCENARIOS, Suite, subjectOf } from '../suite.js';
import { Teardown } from '../teardown.js';
import { Double, type DoubleLanguage } from './double.js';

/** Why a scenario does not apply. Nor do the secured ones: a double has no TLS, users or shards. */
const LEFT_OUT: Record<string, string> = {
  'silent-endpoint': 'a double is one node',
  'silent-acquire': 'a double is one node',
  'silent-wait': 'a double is one node',
  'lost-route': 'a double is one node',
  'silent-follower': 'a double is one node',
  'slow-leader': 'a double is one node',
  'frozen-leader': 'a double is one node',
  'only-a-follower': 'a double is one node',
  'many-aborts': 'a double has no bulk cancel',
  'many-waiters': "a double's rival takes no sets",
  'many-tasks': "a double's rival takes no sets",
  'ticket-failover': 'a double is one node',
  'replaced-cluster': 'it needs a second cluster',
  'outage-warnings': 'it needs a second cluster',
  failover: 'a double is one node',
  'policy-hold': 'a double has no policies',
  'session-ended': "a double has no administrator's calls besides the forced release",
  unreachable: 'it uses no node',
  suspend: 'it uses no node',
};

export async function testDouble(t: Test, language: DoubleLanguage): Promise<void> {
  t.setTimeout(0);
  await using teardown = new Teardown();
  const clock = new TestClock(true);
  const subject = await subjectOf(await buildAdapter(language, teardown.directory(), { clock }));
  const double = await Double.start(language, teardown, clock);
  const run = async (scenario: Scenario): Promise<void> => {
    const scene = double.scene(subject);
    const error = await scenario.run(scene).catch((thrown: Error) => thrown);
    scene.close();
    if (error instanceof NotApplicable)
      t.comment(`${scenario.id} does not apply: ${error.message}`);
    else t.error(error, `${scenario.id}: ${scenario.rule}`);
  };
  const scenarios = SCENARIOS.filter(({ id, isSecured }) => !isSecured && !(id in LEFT_OUT));
  await new Suite(teardown, clock).schedule(scenarios, (each) => each, run);
}
