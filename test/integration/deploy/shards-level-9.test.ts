/** Runs shards.test.ts on shards that version 0.2.0 has set up, which have no exchange yet. */
import { LEVEL_9_COMMIT } from '../../model/older-build.js';

process.env['HOLDFAST_TEST_RELEASE_COMMIT'] = LEVEL_9_COMMIT;
await import('./shards.test.js');
