/** Runs the whole suite as a tap test, with one assertion for each scenario that applies. */
import type { Test } from 'tap';
import { buildAdapter, type Language } from './adapters/build.js';
import { SCENARIOS, Suite, subjectOf } from './suite.js';
import { Teardown } from './teardown.js';

export async function testConformance(t: Test, language: Language): Promise<void> {
  t.setTimeout(0);
  await using teardown = new Teardown();
  const subject = await subjectOf(await buildAdapter(language, teardown.directory()));
  await new Suite(teardown).runAll(subject, SCENARIOS, ({ id, rule }, { status, detail }) => {
    if (status === 'not applicable') t.comment(`${id} does not apply: ${detail}`);
    else t.equal(status, 'passed', `${id}: ${rule}`, { detail });
  });
}
