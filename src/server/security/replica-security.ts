/** Gives the replica's authentication its hashes, clock and log, and its way to the leader. */

import type { Forwarding } from '../../gateway/upstream/leader-upstream.js';
import type { LeaderAwareReplica } from '../../gateway/upstream/upstream-pool.js';
import { hashToken } from '../../net/bearer-token.js';
import { isLoopback } from '../../net/dial.js';
import type { PeerLinks } from '../../net/peers/peer-links.js';
import { RateLimitedLog } from '../../net/peers/rate-limited-log.js';
import type { Logger } from '../../observe/logger.js';
import type { AccessGate } from '../../replica/access/gate.js';
import { CLOSED_MESSAGE } from '../../replica/access/logins.js';
import type { Origin } from '../../replica/base/origin.js';
import type { SecurityPort } from '../../replica/ports.js';
import { ErrorCode } from '../../schema/errors.js';
import { formatEndpoint, parseEndpoint } from '../../wire/client/transport.js';
import type { BootstrapRecord } from '../../wire/disk/bootstrap-record.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { Storage } from '../../wire/peer/storage-terms.js';
import type { ServeOptions } from '../serve-options.js';
import { JOINED_OPEN, NEEDS_MASTER_KEY } from './exposure.js';
import { FirstToken } from './first-token.js';
import { NodeRequests } from './node-requests.js';
import { submitRecoveryToken } from './recovery-token.js';
import type { TransportSecurity } from './transport-security.js';
import { WorkloadTokens } from './workloads/workload-tokens.js';

export class ReplicaSecurity implements SecurityPort {
  readonly wasAuthEnabled: boolean;
  readonly joinedIndex: number;
  readonly startsClosed: boolean;
  readonly isAuthRequired: boolean;
  readonly verifier: WorkloadTokens;
  /** Audit notes that were not logged. */
  notesDropped = 0;
  private requests: NodeRequests | null = null;
  private gate: AccessGate | null = null;
  private firstToken: FirstToken | null = null;
  private readonly log: RateLimitedLog;

  constructor(
    private readonly serve: ServeOptions,
    private readonly transport: TransportSecurity,
    private readonly links: PeerLinks,
    private readonly logger: Logger,
    record: Pick<BootstrapRecord, 'membersIndex' | 'startsClosed'>,
    private readonly refuse: (reason: string) => void,
  ) {
    this.joinedIndex = record.membersIndex;
    this.startsClosed = record.startsClosed === true;
    this.isAuthRequired = serve.isAuthRequired === true;
    this.verifier = new WorkloadTokens({
      dataDirectory: serve.dataDirectory,
      issuers: () => this.gate?.issuers ?? new Map(),
      unixMs: () => this.unixMs(),
      onKeysChanged: () => this.gate?.onKeysChanged(),
    });
    this.wasAuthEnabled = transport.wasAuthEnabled;
    this.log = new RateLimitedLog((text) => logger.warn({}, text));
  }

  get isCertificateExpired(): boolean {
    return this.transport.isCertificateExpired;
  }

  /** Call it before the client ports open. */
  start(replica: LeaderAwareReplica & { access: AccessGate }, forwarding: Forwarding): void {
    const { serve, logger } = this;
    this.requests = new NodeRequests(replica, serve.nodeId, forwarding);
    this.gate = replica.access;
    this.firstToken = new FirstToken(serve, replica.access, this.requests);
    submitRecoveryToken(serve.dataDirectory, serve.nodeId, this.requests, logger).catch(
      (error: Error) => logger.error({}, `the recovery token cannot be used: ${error.message}`),
    );
  }

  /** Call it every second. */
  check(): void {
    this.verifier.refreshKeys();
    void this.firstToken?.check();
    if (this.mayRefuseCluster && this.isClosed) this.refuse(JOINED_OPEN);
  }

  get mayRefuseCluster(): boolean {
    if (!this.serve.implied?.isAuthRequired || this.startsClosed) return false;
    const isUnsure = !this.wasAuthEnabled && this.gate?.isUnsure !== false;
    return this.joinedIndex > 0 && (isUnsure || this.isClosed);
  }

  private get isClosed(): boolean {
    return this.gate?.isClosed === true && !this.gate.isUnsure;
  }

  get warnings(): string[] {
    const closed = this.isClosed ? CLOSED_MESSAGE : '';
    return [closed, this.storageWarning(), ...this.verifier.warnings];
  }

  private storageWarning(): string {
    const {
      links,
      transport: { storage },
    } = this;
    if (storage === Storage.Plain) {
      return links.membersWith(Storage.Required).length > 0 ? NEEDS_MASTER_KEY : '';
    }
    const plain = storage === Storage.Required ? links.membersWith(Storage.Plain).join(', ') : '';
    return plain && `node ${plain} gets no data: it has no master key, and encryption is required`;
  }

  unencryptedMembers(): readonly number[] {
    const own = this.transport.storage === Storage.Plain ? [this.serve.nodeId] : [];
    return [...own, ...this.links.unencryptedMembers].sort((left, right) => left - right);
  }

  submitUses(operation: PackValue[]): void {
    void this.requests?.send(operation);
  }

  close(): void {
    this.gate = null;
    this.verifier.close();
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

  onPrincipalChanged(before: string, now: string, { address }: Origin): void {
    const caller = `a caller${address === '' ? '' : ` from ${address}`}`;
    this.log.note(`${caller} is now bound to ${now}, and cannot renew what it holds as ${before}`);
  }

  onUnauthenticated(cause: string, { address }: Origin): void {
    this.log.note(`refused a caller${address === '' ? '' : ` from ${address}`}: ${cause}`);
  }
}
