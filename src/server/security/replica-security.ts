/** Gives the replica's authentication its hashes, clock and log, and its way to the leader. */
import { isIP } from 'node:net';
import type { Forwarding } from '../../gateway/upstream/leader-upstream.js';
import type { LeaderAwareReplica } from '../../gateway/upstream/upstream-pool.js';
import { hashToken } from '../../net/bearer-token.js';
import { RateLimitedLog } from '../../net/peers/rate-limited-log.js';
import type { Logger } from '../../observe/logger.js';
import type { Origin } from '../../replica/access/origin.js';
import type { SecurityPort } from '../../replica/ports.js';
import { ErrorCode } from '../../schema/errors.js';
import { formatEndpoint, parseEndpoint } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { ServeOptions } from '../serve-options.js';
import { NodeRequests } from './node-requests.js';
import { submitRecoveryToken } from './recovery-token.js';

function isLoopback(host: string): boolean {
  return isIP(host) === 0 ? host === 'localhost' : host.startsWith('127.') || host === '::1';
}

export interface ReplicaSecurityOptions {
  readonly serve: ServeOptions;
  readonly wasAuthEnabled: boolean;
  readonly plainMembers: () => readonly number[];
  readonly logger: Logger;
}

export class ReplicaSecurity implements SecurityPort {
  readonly wasAuthEnabled: boolean;
  readonly plainMembers: () => readonly number[];
  /** Audit notes that were not logged. */
  notesDropped = 0;
  private requests: NodeRequests | null = null;
  private readonly log: RateLimitedLog;

  constructor(private readonly options: ReplicaSecurityOptions) {
    this.wasAuthEnabled = options.wasAuthEnabled;
    this.plainMembers = options.plainMembers;
    this.log = new RateLimitedLog((text) => options.logger.warn({}, text));
  }

  /** Call it before the client ports open. */
  start(replica: LeaderAwareReplica, forwarding: Forwarding): void {
    const { serve, logger } = this.options;
    this.requests = new NodeRequests(replica, serve.nodeId, forwarding);
    submitRecoveryToken(serve.dataFolder, serve.nodeId, this.requests, logger).catch(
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
    const { client, http, peer } = this.options.serve;
    const endpoints = [...memberAddresses.map(parseEndpoint), client, http, peer];
    const exposed = endpoints.find((endpoint) => endpoint !== null && !isLoopback(endpoint.host));
    return exposed ? formatEndpoint(exposed) : null;
  }

  submit(operation: PackValue[]): void {
    void this.requests?.send(operation).then((reply) => {
      if (reply?.code !== ErrorCode.Ok) this.notesDropped += 1;
    });
  }

  onUnauthenticated(cause: string, { address }: Origin): void {
    this.log.note(`refused a caller${address === '' ? '' : ` from ${address}`}: ${cause}`);
  }
}
