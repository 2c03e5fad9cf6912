/**
 * Which skipped tests are expected. With `--strict-skips`, as in .ci/run, any other fails the run.
 */

/** The pinned build has binaries for Node 20 only, where these tests must run. */
const NO_UWS = /uWebSockets\.js has no build for Node v(?!20\.)/;
/** The services that benchmarks compare with are not installed for tests. */
const NO_PEER = /(etcd|ZooKeeper) is not installed/;

export function isExpected({ reason }) {
  return NO_UWS.test(reason) || NO_PEER.test(reason);
}
