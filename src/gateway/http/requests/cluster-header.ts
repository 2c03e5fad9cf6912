/**
 * The header Holdfast-Cluster, with which a caller names the deployment that a request is for. A
 * load balancer may send each request of one connection elsewhere, so the caller cannot check that.
 *
 * Invariant: a request with the header runs only if it names this cluster, or a shard to which this
 * cluster is attached.
 *
 * A restore gives a cluster a new id. For example, a caller knows the shards A and B:
 * 1. A is restored as C. Its layout still lists A and B, but it is detached, so it refuses.
 * 2. C rejoins. It now accepts the caller because of B, and answers with the ids C and B.
 * 3. B is restored as D and rejoins. The caller is accepted because it has learnt of C.
 * Had A and B been restored together, no id would have been left, and both would refuse.
 */
import type { ShardState } from '../../../core/locks/shards/shard-state.js';
import { liveShards } from '../../../schema/shards/layout.js';

/** Cluster ids that a caller is told. It needs only one to survive a restore, and resends all. */
const ANNOUNCED_IDS_MAX = 8;

export const OTHER_CLUSTER =
  'this node belongs to another cluster. If that has replaced yours, restart the client';

type Shards = Pick<ShardState, 'shards' | 'isAttached'>;

export class ClusterHeader {
  private layout: Shards['shards'] | null = null;
  private layoutIds: readonly string[] = [];

  constructor(
    private readonly clusterId: string,
    private readonly shards: () => Shards,
  ) {}

  accepts(given: string): boolean {
    if (given === '' || given.includes(this.clusterId)) return true;
    for (const id of this.shardIds()) if (given.includes(id)) return true;
    return false;
  }

  /** The value that an accepted caller should send from now on, or '' if its own is up to date. */
  updateFor(given: string): string {
    if (given === '') return '';
    const ids = this.shardIds();
    for (let at = 0; at < ids.length && at < ANNOUNCED_IDS_MAX; at += 1) {
      if (!given.includes(ids[at]!)) return ids.slice(0, ANNOUNCED_IDS_MAX).join();
    }
    return '';
  }

  private shardIds(): readonly string[] {
    const map = this.shards();
    if (!map.isAttached) return [];
    if (map.shards !== this.layout) {
      this.layout = map.shards;
      this.layoutIds = liveShards(map).map(({ cluster_id }) => cluster_id);
    }
    return this.layoutIds;
  }
}
