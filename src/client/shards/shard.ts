/**
 * A client's connection, sessions and streams for one shard, or for a cluster without shards. It
 * connects at its first call. Each shard has its own context, because a sample of another shard's
 * time gives a wrong safe deadline.
 */
import { MAIN } from '../../schema/shards/layout.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { CleanupQueue } from '../calls/cleanup-queue.js';
import { Leader, type LeaderPlan } from '../calls/leader.js';
import { Parking } from '../calls/parking.js';
import { ClientContext } from '../context.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { type AddressPlan, ClusterAddresses } from '../failover/cluster-addresses.js';
import { type LeaseUsers, Releases } from '../lease/releases.js';
import { Sessions } from '../session/sessions.js';
import type { ShardServices } from '../shard-services.js';
import { AuditStreams } from '../streams/audit.js';
import { YieldRequests } from '../streams/yield-requests.js';
import { LateReleases } from './late-releases.js';

/** The options that all shards of one client share. */
export interface ShardPlan extends Omit<LeaderPlan, 'addresses'> {
  readonly context: ClientContext;
  readonly leaseUsers: LeaseUsers | undefined;
  readonly sessionLabel?: string | undefined;
}

export class Shard implements ShardServices {
  number = 0;
  name = MAIN;
  readonly context: ClientContext;
  readonly leader: Leader;
  readonly cleanup: CleanupQueue;
  readonly parking: Parking;
  readonly releases: Releases;
  readonly lateReleases: LateReleases;
  readonly yields: YieldRequests;
  readonly sessions: Sessions;
  readonly audits: AuditStreams;

  constructor(plan: ShardPlan, at: AddressPlan) {
    const { dial, clientName, tracing } = plan;
    const context = new ClientContext(plan.context.clock, plan.context);
    const addresses = new ClusterAddresses(context.clock, at);
    this.context = context;
    this.leader = new Leader(context, { dial, addresses, clientName, tracing });
    this.cleanup = new CleanupQueue(context, this.leader, () => this.sessions.isAnyLive);
    this.parking = new Parking(context, { dial, addresses, clientName }, this.leader);
    this.releases = new Releases(context, this.leader, this.cleanup, plan.leaseUsers);
    this.lateReleases = new LateReleases(
      () => new Shard(plan, { clusterId: addresses.clusterId, endpoints: addresses.all }),
    );
    this.yields = new YieldRequests(context, this.leader);
    this.sessions = new Sessions(this, plan.sessionLabel);
    this.audits = new AuditStreams(context, { dial, addresses });
  }

  read(operation: PackValue[], deadlineMs: number): Promise<Reply> {
    return this.leader.call({ operation, deadlineMs, isLogged: false, isRead: true }).result;
  }

  /** Stops asking a cluster that no longer exists. Its leases are lost at their safe deadlines. */
  retire(): void {
    const message = `the shard ${this.name} was restored or removed`;
    this.leader.addresses.isReplaceable = false;
    void this.cleanup.close(0);
    this.leader.close((outcome) => new HoldfastError(ErrorCode.NoQuorum, { message, outcome }));
  }
}
