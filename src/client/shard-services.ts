/**
 * What sessions and leases need from their shard: the leader connection, the cleanup queue and the
 * client context.
 */

import type { CleanupQueue } from './calls/cleanup-queue.js';
import type { Leader } from './calls/leader.js';
import type { Parking } from './calls/parking.js';
import type { ClientContext } from './context.js';
import type { LeaseRef, Release, Releases } from './lease/releases.js';
import type { YieldRequests } from './streams/yield-requests.js';

export interface ShardServices {
  /** Of the shard: 0 and `main` in a cluster without shards. */
  readonly number: number;
  readonly name: string;
  readonly context: ClientContext;
  readonly leader: Leader;
  readonly cleanup: CleanupQueue;
  readonly parking: Parking;
  readonly releases: Releases;
  /** For a release after the close of the client. */
  readonly lateReleases: { release(lease: LeaseRef, deadlineMs: number): Release };
  readonly yields: YieldRequests;
}
