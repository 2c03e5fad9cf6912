/**
 * The tests that `npm test` leaves to `npm run test:integration` because of their cost.
 *
 * They need only Node. Naming their suite, directory or file runs them too.
 */

/** Sweeps over seeds, crash points, bits and older builds, of about ten CPU seconds or more. */
export const SWEEPS = [
  'model/access-machine',
  'model/flipped-snapshot',
  'model/grace',
  'model/lock-machine',
  'model/older-build',
  'model/paused',
  'model/released-codecs',
  'model/snapshot',
  'model/state-image',
  'paper/planted-bugs',
  'sim/chaos',
  'sim/client/client',
  'sim/client/primitives',
  'sim/failed-write',
  'sim/slow-disk',
  'sim/slow-site',
  'sim/time',
  'unit/cli/lock-run',
  'unit/loadtest/other-build',
  'unit/replica/long-turns',
  'unit/server/scrub',
  'unit/storage/encryption/encrypted-directory',
  'unit/storage/log/log-crash',
  'unit/storage/log/log-damage',
  'unit/storage/log/log-half-done',
  'unit/storage/scrub/scrub-directory',
  'unit/workers/history-motion',
].map((name) => `test/${name}.test.ts`);

/** Real nodes are expensive to start, so `npm test` runs only these, for the main interfaces. */
export const BASIC_CLUSTER_TESTS = [
  'access/client-access',
  'cli/explain',
  'client-primitives',
  'http/api',
  'http/conformance',
  'http/primitives',
  'primitives/failover',
  'security/primitives',
  'tls/rotation',
].map((name) => `test/cluster/${name}.test.ts`);

/** @param {string} file relative to the root */
export function isExhaustive(file) {
  if (file.startsWith('test/cluster/')) return !BASIC_CLUSTER_TESTS.includes(file);
  return SWEEPS.includes(file);
}
