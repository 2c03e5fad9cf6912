/** The Java client's own tests on the later Java releases, and conformance on the newest. */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';
import { NEWEST_JAVA, PINNING_JAVA } from '../../repo/java.js';
import { testJava } from './java-site.js';

t.setTimeout(0);
t.test('its own tests, with virtual threads', (t) =>
  testJava(t, [], [{ version: NEWEST_JAVA, seeds: 600 }, { version: PINNING_JAVA }]),
);
t.test('the conformance suite', (t) => testConformance(t, [{ client: 'java-newest' }]));
