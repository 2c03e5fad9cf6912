/** No public name of the service disappears unannounced. */
import t from 'tap';
import { matchRecord } from './record.js';
import { serviceNames } from './service.js';

matchRecord(t, 'service-names', await serviceNames());
