/** The Go client passes the conformance suite with the newest Go. The gate uses the oldest. */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';

await testConformance(t, [{ client: 'go-newest' }]);
