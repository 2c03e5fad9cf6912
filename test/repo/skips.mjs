/**
 * Which skipped tests are expected. With `--strict-skips`, as in .ci/run, any other fails the run.
 */

/** The reason of a skip must match one of these. */
const EXPECTED = [
  // The pinned build has binaries for Node 20 only, where these tests must run.
  ...(process.versions.node.startsWith('20.') ? [] : [/uWebSockets\.js has no build for Node/]),
  // The services that benchmarks compare with are not installed for tests.
  /(etcd|ZooKeeper) is not installed/,
];

export function isExpected({ reason }) {
  return EXPECTED.some((pattern) => pattern.test(reason));
}
