/** Keeps a restore from creating a second cluster beside one that still answers. */
import { hexOf } from '../../collections/bytes.js';
import { areRelated } from '../../core/locks/access/restore-mark.js';
import { askIdentity } from '../../net/peers/bootstrap-client.js';
import {
  CredentialsRefused,
  NO_CREDENTIALS,
  type PeerCredentials,
} from '../../net/peers/node-socket.js';
import { readRecord } from '../../server/bootstrap/bootstrap-peers.js';
import type { MemberAddress } from '../../server/serve-options.js';
import { type Endpoint, formatEndpoint, splitAddress } from '../../wire/client/transport.js';
import { RestoreRefused } from './restore-refused.js';

export interface OldCluster {
  /** The cluster ids that the old cluster has had, the newest first. */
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

export interface ReplacingPlan {
  readonly members: readonly MemberAddress[];
  /** True if the new cluster is only a copy, so that the old one may keep running. */
  readonly isCopy?: boolean;
  /** The credentials for asking a node at an old address which cluster it belongs to. */
  readonly credentials?: PeerCredentials;
}

/**
 * Resolves with the ids that the new cluster replaces. Rejects with RestoreRefused OLD_CLUSTER_RUNS
 * if an old node answers: anywhere, or for a copy at one of its own addresses. A node that is cut
 * off cannot be noticed.
 */
export async function replacedIds(
  old: OldCluster,
  plan: ReplacingPlan,
): Promise<readonly string[]> {
  const { members, isCopy, credentials = NO_CREDENTIALS } = plan;
  const peers = isCopy ? members.map(({ peer }) => formatEndpoint(peer)) : old.peers;
  const found = await Promise.all([...new Set(peers)].map((at) => look(at, old, credentials)));
  const running = found.filter(Boolean).join('; ');
  if (running === '') return isCopy ? [] : old.ids;
  const message = isCopy
    ? `Give the copy addresses of its own with --peers: ${running}.`
    : `Stop the old nodes first, or both clusters would grant the same locks: ${running}. To ` +
      'rehearse on other machines, or to make a cluster for tests, add --copy.';
  throw new RestoreRefused('OLD_CLUSTER_RUNS', message);
}
