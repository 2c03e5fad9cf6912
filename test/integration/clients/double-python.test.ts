/** The test double of the Python client passes the conformance scenarios that apply to it. */
import t from 'tap';
import { testDouble } from '../../clients/doubles/as-test.js';

await testDouble(t, 'python');
