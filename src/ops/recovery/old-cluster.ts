/** Keeps a restore from creating a second cluster beside one that still answers. */
import { hexOf } from '../../collections/bytes.js';
import { areRelated } from '../../core/locks/access/restore-mark.js';
import { askIdentity } from '../../net/peers/bootstrap-client.js';
import { CredentialsRefused, type PeerCredentials } from '../../net/peers/node-socket.js';
import { readRecord } from '../../server/bootstrap/bootstrap-peers.js';
import { type Endpoint, splitAddress } from '../../wire/client/transport.js';
import { RestoreRefused } from './restore-refused.js';

export interface OldCluster {
  /** The ids that it has had, the newest first. */
  readonly ids: readonly string[];
  readonly peers: readonly string[];
}

/** What runs at `at`, or '' if it has nothing to do with the old cluster. */
async function identify(at: Endpoint, old: OldCluster, given: PeerCredentials): Promise<string> {
  const { record } = await askIdentity(at, undefined, given);
  if (record === null) return '';
  const id = hexOf(readRecord(record).clusterId);
  if (old.ids.includes(id)) return 'a node of the old cluster';
  return old.ids.some((each) => areRelated(id, each)) ? 'a node of an earlier restore' : '';
}

async function look(address: string, old: OldCluster, given: PeerCredentials): Promise<string> {
  // A port in plain text needs no token, and must not be sent one.
  for (const credentials of [{ ...given, token: undefined }, given]) {
    try {
      const found = await identify(splitAddress(address), old, credentials);
      return found && `${found} answers at ${address}`;
    } catch (error) {
      if (!(error instanceof CredentialsRefused)) return '';
    }
  }
  return `a node answers at ${address}, and does not tell your credentials its cluster`;
}

/** Rejects with RestoreRefused OLD_CLUSTER_RUNS. A node that is cut off cannot be noticed. */
export async function demandOldStopped(old: OldCluster, given: PeerCredentials): Promise<void> {
  const found = await Promise.all([...new Set(old.peers)].map((each) => look(each, old, given)));
  const running = found.filter(Boolean).join('; ');
  if (running === '') return;
  const message =
    `Stop the old nodes first, or both clusters would grant the same locks: ${running}. To ` +
    'rehearse, or to make a cluster for tests, add --copy.';
  throw new RestoreRefused('OLD_CLUSTER_RUNS', message);
}
