/** Runs the conformance scenarios with a real client and its test double. */
import type { Test } from 'tap';
import { TestClock } from '../../cluster/harness/test-clock.js';
import { buildAdapter } from '../adapters/build.js';
import { LONG_MS, NotApplicable, type Scenario, type Scene } from '../scene.js';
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
  'mixed-nodes': 'a double is one node',
  'released-nodes': 'a double always answers as a released node does',
  'many-aborts': 'a double has no bulk cancel',
  'many-waiters': 'a double answers each wait on its own connection',
  'many-tasks': 'a double answers each wait on its own connection',
  'ticket-failover': 'a double is one node',
  'replaced-cluster': 'it needs a second cluster',
  'outage-warnings': 'it needs a second cluster',
  failover: 'a double is one node',
  'policy-hold': 'a double has no policies',
  'session-ended': "a double has no administrator's calls besides the forced release",
  unreachable: 'it uses no node',
  suspend: 'it uses no node',
};

/** These hold back the first reply to a wait, which must be a grant. */
const HOLDS_FIRST_REPLY = ['abort-granted', 'late-grant'];

/** Lets each new client learn that the double refuses `answer_queued`. */
function waitOnceAtConnect(scene: Scene): void {
  const connect = scene.connect.bind(scene);
  scene.connect = async (fields) => {
    const client = await connect(fields);
    // Python's adapter has a second client for the acquires that can be aborted.
    for (const abortable of [false, true]) {
      await scene.acquire(client, { wait_ms: LONG_MS, abortable }, `${scene.name}-${abortable}`);
    }
    return client;
  };
}

export async function testDouble(t: Test, language: DoubleLanguage): Promise<void> {
  t.setTimeout(0);
  await using teardown = new Teardown();
  const clock = new TestClock(true);
  const subject = await subjectOf(await buildAdapter(language, teardown.directory(), { clock }));
  const double = await Double.start(language, teardown, clock);
  const run = async (scenario: Scenario): Promise<void> => {
    const scene = double.scene(subject);
    if (HOLDS_FIRST_REPLY.includes(scenario.id)) waitOnceAtConnect(scene);
    const error = await scenario.run(scene).catch((thrown: Error) => thrown);
    scene.close();
    if (error instanceof NotApplicable)
      t.comment(`${scenario.id} does not apply: ${error.message}`);
    else t.error(error, `${scenario.id}: ${scenario.rule}`);
  };
  const scenarios = SCENARIOS.filter(({ id, isSecured }) => !isSecured && !(id in LEFT_OUT));
  await new Suite(teardown, clock).schedule(scenarios, (each) => each, run);
}
