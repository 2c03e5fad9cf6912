/** Gives the replica's authentication its hashes, clock and log, and its way to the leader. */

import type { Forwarding } from '../../gateway/upstream/leader-upstream.js';
import type { LeaderAwareReplica } from '../../gateway/upstream/upstream-pool.js';
import { hashToken } from '../../net/bearer-token.js';
import { isLoopback } from '../../net/dial.js';
import type { PeerLinks } from '../../net/peers/peer-links.js';
import { RateLimitedLog } from '../../net/peers/rate-limited-log.js';
import type { Logger } from '../../observe/logger.js';
import type { Origin } from '../../replica/base/origin.js';
import type { SecurityPort } from '../../replica/ports.js';
import { ErrorCode } from '../../schema/errors.js';
import { formatEndpoint, parseEndpoint } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { ServeOptions } from '../serve-options.js';
import { NodeRequests } from './node-requests.js';
import { submitRecoveryToken } from './recovery-token.js';
import type { TransportSecurity } from './transport-security.js';

export class ReplicaSecurity implements SecurityPort {
  readonly wasAuthEnabled: boolean;
  /** Audit notes that were not logged. */
  notesDropped = 0;
  private requests: NodeRequests | null = null;
  private readonly log: RateLimitedLog;

  constructor(
    private readonly serve: ServeOptions,
    private readonly transport: TransportSecurity,
    private readonly links: PeerLinks,
    private readonly logger: Logger,
    readonly joinedIndex: number,
  ) {
    this.wasAuthEnabled = transport.wasAuthEnabled;
    this.log = new RateLimitedLog((text) => logger.warn({}, text));
  }

  get isCertificateExpired(): boolean {
    return this.transport.isCertificateExpired;
  }

  /** Call it before the client ports open. */
  start(replica: LeaderAwareReplica, forwarding: Forwarding): void {
    const { serve, logger } = this;
    this.requests = new NodeRequests(replica, serve.nodeId, forwarding);
    submitRecoveryToken(serve.dataDirectory, serve.nodeId, this.requests, logger).catch(
      (error: Error) => logger.error({}, `the recovery token cannot be used: ${error.message}`),
    );
  }

  close(): void {
    this.requests?.close();
  }

  hashToken(token: Uint8Array): string {
    return hashToken(token).toString('hex');
  }

  unixMs(): number {
    return Date.now();
  }

  exposedAddress(memberAddresses: readonly string[]): string | null {
    const { client, http, peer } = this.serve;
    const endpoints = [...memberAddresses.map(parseEndpoint), client, http, peer];
    const exposed = endpoints.find((endpoint) => endpoint !== null && !isLoopback(endpoint.host));
    return exposed ? formatEndpoint(exposed) : null;
  }

  plainMembers(): readonly number[] {
    const own = this.transport.certificate === null ? [this.serve.nodeId] : [];
    return [...own, ...this.links.insecureMembers].sort((left, right) => left - right);
  }

  submit(operation: PackValue[]): void {
    void this.requests?.send(operation).then((reply) => {
      if (reply?.code !== ErrorCode.Ok) this.notesDropped += 1;
    });
  }

  onBadCertificate({ address, certificateFault }: Origin): void {
    this.transport.onRefused('client', 'certificate', address, certificateFault);
  }

  onUnauthenticated(cause: string, { address }: Origin): void {
    this.log.note(`refused a caller${address === '' ? '' : ` from ${address}`}: ${cause}`);
  }
}
