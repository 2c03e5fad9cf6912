/** Runs shards.test.ts on shards that version 0.4.0 has set up. */
import { VERSION_0_4_COMMIT } from '../../model/older-build.js';

process.env['HOLDFAST_TEST_RELEASE_COMMIT'] = VERSION_0_4_COMMIT;
await import('./shards.test.js');
