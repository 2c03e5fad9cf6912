/** Runs the whole suite as a tap test, with one assertion for each scenario that applies. */
import type { Test } from 'tap';
import { TestClock } from '../cluster/harness/test-clock.js';
import { buildAdapter, type Language } from './adapters/build.js';
import { SCENARIOS, Suite, subjectOf } from './suite.js';
import { Teardown } from './teardown.js';

export async function testConformance(t: Test, language: Language): Promise<void> {
  t.setTimeout(0);
  await using teardown = new Teardown();
  const clock = new TestClock(true);
  const subject = await subjectOf(await buildAdapter(language, teardown.directory(), { clock }));
  await new Suite(teardown, clock).runAll(
    subject,
    SCENARIOS,
    ({ id, rule }, { status, detail }) => {
      if (status === 'not applicable') t.comment(`${id} does not apply: ${detail}`);
      else t.equal(status, 'passed', `${id}: ${rule}`, { detail });
    },
  );
}
