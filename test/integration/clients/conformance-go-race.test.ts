/**
 * The Go client passes the conformance suite under the race detector, with and without sequences.
 * The suite reaches failovers, shards and expiries, which the client's own tests mostly do not.
 */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';
import { sequenced } from '../../clients/relay/http-relay.js';

await testConformance(t, [{ client: 'go-race' }, { client: 'go-sequences' }]);
t.ok(sequenced.count > 0, `${sequenced.count} acquires came alone with a sequence`);
