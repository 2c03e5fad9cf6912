/**
 * Moves leadership off a node whose certificate has expired. Its open links still work, but no new
 * client can reach it. The successor must pass a new TLS handshake, so that leadership does not
 * circle among nodes whose certificates have expired together.
 */
import { type NodeEndpoint, openNodeSocket } from '../../net/peers/node-socket.js';
import type { Logger } from '../../observe/logger.js';
import type { Replica } from '../../replica/replica.js';
import { splitAddress } from '../../wire/client/transport.js';

const PROBE_MS_MAX = 2_000;
/** Nothing is proposed during a transfer, so one that fails is not repeated at once. */
const PAUSE_MS = 3_000;

async function hasValidCertificate(node: NodeEndpoint, ca: string): Promise<boolean> {
  const probe = new AbortController();
  const timer = setTimeout(() => probe.abort(), PROBE_MS_MAX);
  try {
    await openNodeSocket(node, { tls: { ca }, isTlsRequired: true }, probe.signal);
    return true;
  } catch {
    return false;
  } finally {
    clearTimeout(timer);
    probe.abort();
  }
}

export class ExpiredLeader {
  private nextAttemptMs = 0;

  constructor(
    private readonly replica: Pick<Replica, 'isServing' | 'reachableMembers' | 'transferToOneOf'>,
    private readonly nodeId: number,
    private readonly logger: Pick<Logger, 'warn'>,
  ) {}

  /** Call it regularly while this node's certificate is expired. `ca` is its CA bundle. */
  async handOver(ca: string): Promise<void> {
    const { replica } = this;
    if (!replica.isServing || performance.now() < this.nextAttemptMs) return;
    this.nextAttemptMs = Number.POSITIVE_INFINITY;
    const probes = replica.reachableMembers.map(async ({ nodeId, peer, isLearner }) => {
      if (nodeId === this.nodeId || isLearner) return [];
      return (await hasValidCertificate({ ...splitAddress(peer), nodeId }, ca)) ? [nodeId] : [];
    });
    const to = replica.transferToOneOf((await Promise.all(probes)).flat());
    if (to !== 0) this.logger.warn({ to }, 'a certificate has expired: transferring leadership');
    this.nextAttemptMs = performance.now() + PAUSE_MS;
  }
}
