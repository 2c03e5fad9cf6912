/** The Go client passes the conformance suite. */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';
import { testOldestGo } from './go-environment.js';

testOldestGo(t);
await testConformance(t, [{ client: 'go' }]);
