/** The clients of earlier releases, from 0.2.0 on, work with current nodes, and the reverse. */
import t from 'tap';
import { LEVEL_9_COMMIT, LEVEL_10_COMMIT, VERSION_0_4_COMMIT } from '../../model/older-build.js';
import { testReleasedClients } from './released-clients.js';

for (const commit of [LEVEL_9_COMMIT, LEVEL_10_COMMIT, VERSION_0_4_COMMIT]) {
  testReleasedClients(t, commit);
}
