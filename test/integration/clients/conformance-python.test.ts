/** The Python client passes the conformance suite, and its green threads stay out of a fork. */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';

await testConformance(t, [{ client: 'python' }, { client: 'python-gevent', only: ['fork'] }]);
