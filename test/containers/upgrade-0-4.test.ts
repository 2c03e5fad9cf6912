/** Runs upgrade.test.ts on a cluster that has the image and the manifests of version 0.4.0. */
import { VERSION_0_4_COMMIT } from '../model/older-build.js';

process.env['HOLDFAST_TEST_RELEASE_COMMIT'] = VERSION_0_4_COMMIT;
await import('./upgrade.test.js');
