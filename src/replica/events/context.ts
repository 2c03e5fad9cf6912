/** The fields of a replica's state that watches use. */

import type { ApplyProgress } from '../base/apply-progress.js';
import type { QuotaContext } from '../quotas/context.js';
import type { EventRing } from './event-ring.js';
import type { Watches } from './watch-table.js';

export interface WatchContext extends QuotaContext {
  readonly events: EventRing;
  readonly watches: Watches;
  readonly applying: ApplyProgress;
}
