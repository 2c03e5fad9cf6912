/**
 * The four clients pass the conformance suite, on the same clusters. Python's green threads also
 * stay out of a fork.
 */
import t from 'tap';
import { LANGUAGES } from '../../clients/adapters/build.js';
import { testConformance } from '../../clients/as-test.js';
import { testOldestGo } from './go-environment.js';

testOldestGo(t);
await testConformance(t, [
  ...LANGUAGES.map((client) => ({ client })),
  { client: 'python-gevent', only: ['fork'] },
]);
