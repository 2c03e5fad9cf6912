/**
 * The Go client passes the conformance suite under the race detector. The suite reaches failovers,
 * shards and expiries, which the client's own tests mostly do not.
 */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';

await testConformance(t, [{ client: 'go-race' }]);
