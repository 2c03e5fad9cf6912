/** What every view is given. */

import type { Address } from './address.js';
import type { Recent } from './events/recent-events.js';
import type { Health } from './health.js';
import type { Caller } from './node.js';
import type { Samples } from './overview/history.js';
import type { ClientNames } from './sessions/client-names.js';
import type { Scope } from './shards/scope.js';
import type { ShardMap } from './shards/shard-map.js';

export interface ViewProps {
  readonly caller: Caller;
  readonly address: Address;
  readonly scope: Scope;
  /** Of `scope.shard`. Null before the first answer, and without the verb `status`. */
  readonly health: Health | null;
  /** True while the node that serves the page does not answer. */
  readonly isSilent: boolean;
  /** Unix time minus cluster time, in ms; null if it is not known. */
  readonly clockOffsetMs: number | null;
  readonly samples: Samples;
  readonly recent: Recent;
  readonly clients: ClientNames;
  readonly map: ShardMap | null;
  /** True if the node runs with --dashboard-admin. */
  readonly isAdmin: boolean;
}
