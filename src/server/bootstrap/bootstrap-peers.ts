/** Carries the bootstrap's identity requests and record offers over the peer port. */

import { askIdentity, offerBootstrapRecord } from '../../net/peers/bootstrap-client.js';
import {
  CredentialsRefused,
  NO_CREDENTIALS,
  type PeerCredentials,
} from '../../net/peers/node-socket.js';
import {
  type BootstrapRecord,
  decodeBootstrap,
  encodeBootstrap,
} from '../../wire/disk/bootstrap-record.js';
import type { MemberAddress } from '../serve-options.js';
import { type BootstrapPeers, BootstrapRefused, type PeerIdentity } from './bootstrap.js';

/** A member that does not answer in this time counts as unreachable for the round. */
const ASK_MS_MAX = 2_000;
/** An offer is answered when the record is on the member's disk. */
const OFFER_MS_MAX = 10_000;

/** Decodes a bootstrap record, or throws BootstrapRefused. */
export function readRecord(bytes: Uint8Array): BootstrapRecord {
  const record = decodeBootstrap(bytes);
  if (typeof record !== 'string') return record;
  throw new BootstrapRefused(`A bootstrap record ${record}. Run the same version on all nodes.`);
}

export class PeerBootstrap implements BootstrapPeers {
  /** @param onRefused gets the reason when one end does not accept the other's credentials */
  constructor(
    private readonly credentials: () => PeerCredentials = () => NO_CREDENTIALS,
    private readonly onRefused: (text: string) => void = () => undefined,
  ) {}

  async ask({ nodeId, peer }: MemberAddress): Promise<PeerIdentity> {
    try {
      const response = await askIdentity({ ...peer, nodeId }, ASK_MS_MAX, this.credentials());
      return { ...response, record: response.record === null ? null : readRecord(response.record) };
    } catch (error) {
      if (error instanceof CredentialsRefused) this.onRefused(`node ${nodeId} at ${error.message}`);
      throw error;
    }
  }

  async offer({ nodeId, peer }: MemberAddress, record: BootstrapRecord): Promise<void> {
    const bytes = encodeBootstrap(record);
    await offerBootstrapRecord({ ...peer, nodeId }, bytes, OFFER_MS_MAX, this.credentials());
  }
}
