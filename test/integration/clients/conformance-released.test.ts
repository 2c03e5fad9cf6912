/** The clients of the last release work with current nodes, and the reverse. */
import t from 'tap';
import { LAST_RELEASE_COMMIT } from '../../model/older-build.js';
import { testReleasedClients } from './released-clients.js';

testReleasedClients(t, LAST_RELEASE_COMMIT);
