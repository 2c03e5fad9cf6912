/**
 * No public name of the service disappears. The JSON output of the CLI and the counters of a status
 * are compared with version 0.1.0 in a cluster test.
 */
import t from 'tap';
import { matchRecord } from './record.js';
import { serviceNames } from './service.js';

matchRecord(t, 'service-names', await serviceNames());
