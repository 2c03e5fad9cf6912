/** The Java client's own tests and the conformance suite, on the newest Java. */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';
import { testJava } from './java-site.js';

t.setTimeout(0);
t.test('its own tests, with virtual threads', (t) => testJava(t, [], true));
t.test('the conformance suite', (t) => testConformance(t, [{ client: 'java-newest' }]));
