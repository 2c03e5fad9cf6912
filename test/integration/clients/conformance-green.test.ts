/** The Python client passes the conformance suite under gevent, and its core under eventlet. */
import t from 'tap';
import { testConformance } from '../../clients/as-test.js';

const WAITS = ['try-and-wait', 'abort-wait', 'broken-wait', 'watch', 'one-renewal', 'close'];
const TLS = ['wrong-ca', 'token-file', 'shards-certificate'];

await testConformance(t, [
  { client: 'python-gevent' },
  { client: 'python-eventlet', only: [...WAITS, ...TLS, 'fork'] },
]);
