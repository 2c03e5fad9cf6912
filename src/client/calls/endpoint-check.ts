/** Rejects a list of endpoints that leads to more than one cluster. */

import { type OtherCluster, requireOneCluster } from '../connection/cluster-pin.js';
import { Connection, type ConnectionListener } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import { badRequest } from '../errors.js';
import { ignore } from '../mark-handled.js';
import type { Leader } from './leader.js';

const LISTENER: ConnectionListener = {
  onReply: ignore,
  onNotice: (connection) => connection.close('it refused the connection'),
  onClosed: ignore,
};

/** Probes the unconfirmed endpoints. Throws BAD_REQUEST `endpoints`. */
export async function checkOneCluster(
  context: ClientContext,
  { addresses, dial }: Leader,
  deadlineMs: number,
): Promise<void> {
  const handshakeMs = Math.min(deadlineMs, addresses.helloMs);
  const probes = addresses.unconfirmed.map(async (endpoint) => {
    const options = { dial, endpoint, clientName: 'holdfast-client', handshakeMs };
    const connection = new Connection(context, options, LISTENER);
    const handshake = await connection.handshake.finally(() => connection.close('it was checked'));
    if (handshake !== null) addresses.cluster.check(connection.address, handshake.clusterId);
  });
  await requireOneCluster(probes).catch(({ address, found }: OtherCluster) => {
    const clusters = `${address} is of cluster ${found}, another of ${addresses.clusterId}`;
    throw badRequest('endpoints', `endpoints lead to two clusters: ${clusters}`);
  });
}
