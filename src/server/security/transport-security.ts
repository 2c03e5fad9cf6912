/**
 * The policy of a node's ports. It combines the flags, the certificate files, the remembered
 * settings and the replicated ones, and reports the result in the log, the status and the metrics.
 */

import { isIP } from 'node:net';
import type { CallerPlaces } from '../../net/caller-places.js';
import { closeDistrustedNodes, type PeerCredentials } from '../../net/peers/node-socket.js';
import { RateLimitedLog } from '../../net/peers/rate-limited-log.js';
import {
  type DropReason,
  type OpenPort,
  type PortName,
  type PortPolicy,
  REFUSALS,
} from '../../net/port-policy.js';
import { CertificateReloader, lifetimeMsOf } from '../../net/tls/certificate-reloader.js';
import { chainParts, type NodeCertificate } from '../../net/tls/node-certificate.js';
import { expiryMsOf } from '../../net/tls/pem-text.js';
import type { Logger } from '../../observe/logger.js';
import type { AccessPolicy } from '../../replica/access/policy.js';
import type { Origin } from '../../replica/base/origin.js';
import type { Credential } from '../../replica/connections/identity.js';
import type { TransportStatus } from '../../wire/client/query-reply.js';
import { Storage } from '../../wire/peer/storage-terms.js';
import { exposedListeners, type ServeOptions } from '../serve-options.js';
import { demandSafeSetup, demandSafeStart, unsafeSetup } from './exposure.js';
import { readSecurityRecord, type SecurityRecord, writeSecurityRecord } from './security-record.js';
import type { TransportReadings } from './transport-metrics.js';

const CHECK_MS = 1_000;

/** The running node, as far as the policy needs it. */
export interface SecuredNode {
  access(): AccessPolicy;
  appliedIndex(): number;
  isMember(nodeId: number): boolean;
  /** Closes the node's own connections that the policy no longer allows. */
  review(): void;
  /** Called every second, for what depends on the wall clock. */
  checkExpiries(): void;
  warnings(): readonly string[];
  onSocketWork?(): void;
}

export class TransportSecurity implements PortPolicy {
  readonly connectionsPerAddress: number;
  private node: SecuredNode | null = null;
  private readonly ports: OpenPort[] = [];
  private readonly refused = new Map<`${PortName} ${DropReason}`, number>();
  /** One for each kind of refusal, so that a flood of one kind hides no other. */
  private readonly logs = new Map<DropReason, RateLimitedLog>();
  private readonly timer = setInterval(() => this.check(), CHECK_MS).unref();
  private readonly backupCredentials = new WeakMap<Uint8Array, Credential>();
  private logged: readonly string[] = [];
  /** Why the record is not on disk; '' if it is. */
  private writeFault = '';
  private isReviewDue = false;

  private constructor(
    private readonly options: ServeOptions,
    private readonly reloader: CertificateReloader | null,
    private record: SecurityRecord,
    private readonly logger: Logger,
    readonly places: CallerPlaces | undefined,
  ) {
    this.connectionsPerAddress = options.connectionsPerAddress ?? Number.POSITIVE_INFINITY;
  }

  /** Changes nothing on disk. Rejects with BadCertificate or SecurityRefused. */
  static async open(
    options: ServeOptions,
    logger: Logger,
    places?: CallerPlaces,
  ): Promise<TransportSecurity> {
    const { tlsFiles, nodeId, dataDirectory } = options;
    const record = readSecurityRecord(dataDirectory);
    demandSafeStart(options, record);
    const reloader = tlsFiles ? await CertificateReloader.open(tlsFiles, nodeId, logger) : null;
    const security = new TransportSecurity(options, reloader, record, logger, places);
    security.logWarnings();
    return security;
  }

  get certificate(): NodeCertificate | null {
    return this.reloader?.current ?? null;
  }

  /** True if any certificate of this node's chain has expired. */
  get isCertificateExpired(): boolean {
    return this.certificate !== null && this.certificate.expiryMs <= Date.now();
  }

  get isTlsRequired(): boolean {
    return this.record.isTlsRequired || this.options.isTlsForced === true;
  }

  /** What this node tells its peers about encryption at rest. */
  get storage(): Storage {
    if (this.options.keySources === null) return Storage.Plain;
    return this.record.isEncryptionRequired ? Storage.Required : Storage.Encrypted;
  }

  /** Whether authentication was on, according to the record in the data directory. */
  get wasAuthEnabled(): boolean {
    return this.record.isAuthEnabled;
  }

  /** What this node presents to other nodes now. */
  credentials(): PeerCredentials {
    const { certificate, isTlsRequired } = this;
    return { tls: certificate?.pem ?? null, trust: certificate?.trust, isTlsRequired };
  }

  /** Records whether this start requires authentication. Call it once the directory is locked. */
  recordStart(): void {
    const { wasAuthRequired = false, restoredTerm, ...settings } = this.record;
    const { isAuthRequired = false } = this.options;
    if (wasAuthRequired === isAuthRequired && restoredTerm === undefined) return;
    this.record = { ...settings, wasAuthRequired: isAuthRequired };
    this.store();
  }

  /** Follows the replicated state from now on. Throws SecurityRefused. */
  attach(node: SecuredNode): void {
    this.node = node;
    this.review();
    demandSafeSetup(this.options, this.record);
  }

  onSocketWork(): void {
    this.node?.onSocketWork?.();
  }

  /** The replicated state or the membership has changed. The turn that changed it ends first. */
  reviewSoon(): void {
    if (this.isReviewDue) return;
    this.isReviewDue = true;
    setImmediate(() => {
      this.isReviewDue = false;
      this.review();
    });
  }

  close(): void {
    clearInterval(this.timer);
    this.node = null;
  }

  isMember(nodeId: number): boolean {
    return this.node?.isMember(nodeId) === true;
  }

  mayBackUp(origin: Origin, token: Uint8Array | null): boolean | null {
    const access = this.node?.access();
    if (access === undefined || access.isUnsure) return null;
    if (access.isAuthEnabled) {
      const prepared = token && this.backupCredentials.get(token);
      return access.mayBackUp(origin, prepared ?? access.credentialOf(origin, token));
    }
    // The replay has not yet reached the entry that enabled authentication.
    return this.record.isAuthEnabled ? null : true;
  }

  prepareToken(origin: Origin, token: Uint8Array, then: () => void): void {
    const credential = this.node?.access().credentialOf(origin, token);
    if (credential !== undefined) this.backupCredentials.set(token, credential);
    if (credential?.signed?.isPending) credential.signed.onSettled(then);
    else then();
  }

  onRefused(port: PortName, refusal: DropReason, address: string, detail?: string): void {
    const key = `${port} ${refusal}` as const;
    this.refused.set(key, (this.refused.get(key) ?? 0) + 1);
    // This is not logged, because a client that has found the leader drops its other handshakes.
    if (refusal === 'tls_abandoned') return;
    const log = this.logs.get(refusal) ?? new RateLimitedLog((text) => this.logger.warn({}, text));
    this.logs.set(refusal, log);
    const from = address === '' ? '' : ` from ${address}`;
    const why = REFUSALS[refusal] + (detail === undefined ? '' : ` (${detail})`);
    log.note(`the ${port} port refused a connection${from}: ${why}`);
  }

  addPort(port: OpenPort): void {
    this.ports.push(port);
  }

  status(): Omit<TransportStatus, 'encrypted'> {
    const { certificate } = this;
    const mode = this.isTlsRequired ? 'required' : 'optional';
    return {
      tls: certificate === null ? 'off' : mode,
      certificate_expires: certificate && new Date(expiryMsOf(certificate.leaf)).toISOString(),
      certificate_expired: this.isCertificateExpired,
      plain_text_connections: this.plainTextCount,
      warnings: this.warnings,
    };
  }

  readings(): TransportReadings {
    const { certificate, reloader, isTlsRequired, plainTextCount, refused } = this;
    const chain = certificate === null ? [] : chainParts(certificate);
    const byPart = (msOf: typeof expiryMsOf): Record<string, number> =>
      Object.fromEntries(chain.map(([part, each]) => [part, msOf(each)]));
    return {
      isTlsRequired,
      isOpenToNetwork: this.openWarning() !== '',
      plainTextCount,
      refused,
      expiryMs: byPart(expiryMsOf),
      lifetimeMs: byPart(lifetimeMsOf),
      reloads: reloader?.reloads ?? null,
    };
  }

  private get plainTextCount(): number {
    return this.ports.reduce((sum, port) => sum + port.plainTextCount, 0);
  }

  private get warnings(): string[] {
    return [
      unsafeSetup(this.options, this.record) || this.plainTextWarning(),
      this.openWarning(),
      this.hostWarning(),
      this.writeFault,
      ...(this.node?.warnings() ?? []),
      ...(this.reloader?.warnings ?? []),
    ].filter((warning) => warning !== '');
  }

  private plainTextWarning(): string {
    const addresses = exposedListeners(this.options);
    if (this.isTlsRequired || addresses === '') return '';
    const remedy = this.reloader === null ? 'start the node with --tls-cert' : 'set tls=required';
    return `plain text is accepted beyond loopback, on ${addresses}; ${remedy}`;
  }

  private openWarning(): string {
    const addresses = exposedListeners(this.options);
    if (addresses === '' || this.node?.access().isAuthEnabled !== false) return '';
    const remedy = 'see holdfast auth enable --help';
    return `authentication is off, so whoever reaches ${addresses} can do everything; ${remedy}`;
  }

  private hostWarning(): string {
    const { members, nodeId } = this.options;
    const host = members.find((member) => member.nodeId === nodeId)?.client.host;
    const leaf = this.certificate?.leaf;
    if (leaf === undefined || host === undefined) return '';
    const isNamed = isIP(host) ? leaf.checkIP(host) : leaf.checkHost(host, { subject: 'never' });
    return isNamed ? '' : `the certificate does not name ${host}, which clients are sent to`;
  }

  private check(): void {
    if (this.isRecordStale || this.writeFault !== '') this.review();
    // Without authentication a client certificate grants nothing.
    if (this.record.isAuthEnabled) for (const port of this.ports) port.closeExpired(Date.now());
    this.node?.checkExpiries();
    void this.reload().then(() => this.logWarnings());
  }

  private async reload(): Promise<void> {
    const before = this.certificate;
    await this.reloader?.check();
    const { certificate } = this;
    if (certificate === null || certificate === before) return;
    for (const port of this.ports) port.closeDistrusted();
    closeDistrustedNodes(certificate.trust);
  }

  /** The settings as applied. A node that is catching up goes by what it knew of authentication. */
  private get applied(): Omit<SecurityRecord, 'index'> {
    const access = this.node?.access();
    if (access === undefined) return this.record;
    const { isAuthEnabled } = access.isUnsure || access.mayRefuseCluster ? this.record : access;
    const { isTlsRequired, isEncryptionRequired } = access;
    return { isTlsRequired, isAuthEnabled, isEncryptionRequired };
  }

  private get isRecordStale(): boolean {
    const { record } = this;
    return Object.entries(this.applied).some(([key, value]) => Reflect.get(record, key) !== value);
  }

  private review(): void {
    const { node } = this;
    if (node === null) return;
    if (this.isRecordStale && node.appliedIndex() > this.record.index) {
      const { isTlsRequired } = this.applied;
      if (isTlsRequired !== this.record.isTlsRequired) {
        this.logger.info({}, `the setting tls is ${isTlsRequired ? 'required' : 'optional'}`);
      }
      this.record = { ...this.record, ...this.applied, index: node.appliedIndex() };
      this.store();
    } else if (this.writeFault !== '') this.store();
    for (const port of this.ports) port.review();
    node.review();
    this.logWarnings();
  }

  private store(): void {
    try {
      writeSecurityRecord(this.options.dataDirectory, this.record);
      this.writeFault = '';
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      this.writeFault = `the security settings cannot be written to the data directory (${code})`;
    }
  }

  /** Logs each warning when it appears. */
  private logWarnings(): void {
    const { warnings, logged } = this;
    for (const warning of warnings) if (!logged.includes(warning)) this.logger.warn({}, warning);
    this.logged = warnings;
  }
}
