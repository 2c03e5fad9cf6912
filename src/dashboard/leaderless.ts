/** Finds out whether the cluster has a leader, also for a caller that may not read its health. */
import type { Health } from './health.js';
import { readIsLeaderless } from './node.js';
import { usePolled } from './poll.js';
import { keyOf, readEach, type Scope } from './shards/scope.js';

/** The number of shards in the scope that have no leader. A plain cluster counts as one. */
export function useLeaderless(mayReadHealth: boolean, health: Health | null, scope: Scope): number {
  const polled = usePolled(mayReadHealth ? null : keyOf(scope), () =>
    readEach(scope, readIsLeaderless),
  );
  if (!mayReadHealth) return polled.value?.parts.filter(({ value }) => value).length ?? 0;
  const healths = scope.isAll ? scope.states.map((state) => state.health) : [health];
  return healths.filter((each) => each?.leader_id === null).length;
}
