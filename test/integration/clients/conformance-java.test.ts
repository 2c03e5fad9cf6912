/** The Java client passes the conformance suite. */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';

await testConformance(t, [{ client: 'java' }]);
