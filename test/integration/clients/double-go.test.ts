/** The test double of the Go client passes the conformance scenarios that apply to it. */
import t from 'tap';
import { testDouble } from '../../clients/doubles/as-test.js';

await testDouble(t, 'go');
