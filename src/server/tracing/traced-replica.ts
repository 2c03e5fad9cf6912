/** Wrappers that let TracedRequests observe a replica and its log. Used only when tracing is on. */
import type { GatewayReplica } from '../../gateway/http/http-gateway.js';
import type { AccessGate } from '../../replica/access/gate.js';
import type { Connection } from '../../replica/connections/connection.js';
import type { WaitWatchers } from '../../replica/connections/wait-watchers.js';
import type { LogPort } from '../../replica/ports.js';
import type { Health, Verdict } from '../../replica/read/health.js';
import type { Summary } from '../../replica/read/status.js';
import type { Replica } from '../../replica/replica.js';
import type { SyncStatus } from '../../views/sync-status.js';
import type { StatusReply } from '../../wire/client/query-reply.js';
import type { TracedRequests } from './traced-requests.js';

export class TracedReplica implements GatewayReplica {
  constructor(
    private readonly replica: Replica,
    private readonly requests: TracedRequests,
  ) {}

  get access(): AccessGate {
    return this.replica.access;
  }

  get waitWatchers(): WaitWatchers {
    return this.replica.waitWatchers;
  }

  get storedResults(): Replica['storedResults'] {
    return this.replica.storedResults;
  }

  get featureLevel(): number {
    return this.replica.featureLevel;
  }

  get term(): number {
    return this.replica.term;
  }

  get leaderId(): number {
    return this.replica.leaderId;
  }

  get leaderAddress(): string {
    return this.replica.leaderAddress;
  }

  get reachableMembers(): Replica['reachableMembers'] {
    return this.replica.reachableMembers;
  }

  verdict(): Verdict {
    return this.replica.verdict();
  }

  health(): Health {
    return this.replica.health();
  }

  status(): StatusReply {
    return this.replica.status();
  }

  summary(): Summary {
    return this.replica.summary();
  }

  syncStatus(): SyncStatus {
    return this.replica.syncStatus();
  }

  tryFlushDigest(): boolean {
    return this.replica.tryFlushDigest();
  }

  connectionOpened(connection: Connection): void {
    this.replica.connectionOpened(connection);
  }

  connectionClosed(connection: Connection): void {
    this.requests.onClosed(connection);
    this.replica.connectionClosed(connection);
  }

  receive(connection: Connection, bytes: Uint8Array, start: number, end: number): boolean {
    this.requests.onFrame(connection, bytes, start, end);
    return this.replica.receive(connection, bytes, start, end);
  }

  onFlush(connection: Connection): void {
    this.requests.onFlush(connection);
  }
}

export function tracedLog(log: LogPort, requests: TracedRequests): LogPort {
  return {
    append: (request) => {
      requests.onAppendRequest(request);
      log.append(request);
    },
    read: (readId, fromIndex, toIndex, bytesMax) => log.read(readId, fromIndex, toIndex, bytesMax),
    close: () => log.close(),
  };
}
