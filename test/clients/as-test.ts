/** Runs the suite as a tap test, with one assertion for each scenario that applies. */
import type { Test } from 'tap';
import type { ClusterOptions } from '../cluster/harness/cluster.js';
import { TestClock } from '../cluster/harness/test-clock.js';
import { buildAdapter, type ClientName } from './adapters/build.js';
import { SCENARIOS, Suite, subjectOf } from './suite.js';
import { Teardown } from './teardown.js';

export interface ConformanceChoice {
  readonly client: ClientName;
  /** The ids of the scenarios. By default, all run. */
  readonly only?: readonly string[];
  /** The client and its adapter are those of this commit. */
  readonly commit?: string;
}

/** The runs share their clusters. Time is skipped, unless clients or nodes are of a release. */
export async function testConformance(
  t: Test,
  runs: readonly ConformanceChoice[],
  releasedNodes?: ClusterOptions,
): Promise<void> {
  t.setTimeout(0);
  await using teardown = new Teardown();
  const clock = new TestClock(!releasedNodes && runs.every(({ commit }) => !commit));
  const subjects = [];
  for (const { client, only, commit } of runs) {
    const options = { clock, ...(commit && { commit }) };
    const subject = await subjectOf(await buildAdapter(client, teardown.directory(), options));
    const scenarios = SCENARIOS.filter(({ id }) => only?.includes(id) ?? true);
    if (only) t.equal(scenarios.length, only.length, 'the suite has all these scenarios');
    subjects.push({ client, subject, scenarios });
  }
  // Idle nodes use CPU time, so the secured clusters end before the others start.
  for (const isSecured of [true, false]) {
    await using clusters = new Teardown();
    const suite = new Suite(clusters, clock, releasedNodes);
    for (const { client, subject, scenarios } of subjects) {
      const chosen = scenarios.filter((each) => (each.isSecured ?? false) === isSecured);
      await suite.runAll(subject, chosen, ({ id, rule }, { status, detail }) => {
        if (status === 'not applicable') t.comment(`${client}: ${id} does not apply: ${detail}`);
        else t.equal(status, 'passed', `${client}: ${id}: ${rule}`, { detail });
      });
    }
  }
}
