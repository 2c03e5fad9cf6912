/**
 * Asks a cluster's nodes for its current members. They report only committed memberships, so the
 * newest reply wins and no majority is needed.
 */

import type { Endpoint } from '../../wire/client/transport.js';
import type { BootstrapRecord } from '../../wire/disk/bootstrap-record.js';
import { isSameBytes } from '../../wire/disk/membership-record.js';
import type { BootstrapPeers } from './bootstrap.js';

/** `known`, or a newer record of the same cluster from `peers`. Unreachable peers are ignored. */
export async function newestRecord(
  known: BootstrapRecord,
  peers: ReadonlyMap<number, Endpoint>,
  asker: Pick<BootstrapPeers, 'ask'>,
): Promise<BootstrapRecord> {
  const asked = [...peers].map(([nodeId, peer]) => asker.ask({ nodeId, peer, client: peer }));
  let newest = known;
  for (const answer of await Promise.allSettled(asked)) {
    const record = answer.status === 'fulfilled' ? answer.value.record : null;
    if (record === null || !isSameBytes(record.clusterId, known.clusterId)) continue;
    if (record.membersIndex > newest.membersIndex) newest = record;
  }
  return newest;
}
