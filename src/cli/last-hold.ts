/** Finds the last holder of a lock that is free, which the state of the cluster has forgotten. */
import { isHoldfastError } from '../client/errors.js';
import type { ClusterOptions } from '../ops/cluster/cluster-options.js';
import { withRouter } from '../ops/cluster/shard-call.js';
import type { Json } from '../views/event-json.js';
import { firstCursor } from '../views/history/page.js';
import type { EventJson, SpanJson } from '../views/json-types.js';
import { spansOf } from './commands/history.js';

/** `explain` should answer at once, so it waits only this long for the history. */
const PATIENCE_MS = 2_000;
const SPANS_MAX = 100;

/** Null if the caller lacks the verb audit, or the history does not have it in time. */
export async function lastHoldOf(
  options: ClusterOptions,
  explanation: Json,
): Promise<SpanJson | null> {
  const { name, holder, shard } = explanation;
  const events = explanation['events'] as readonly EventJson[];
  const end = events.findLast(({ type }) => type === 'ended');
  if (typeof name !== 'string' || holder !== null || end === undefined) return null;
  // Cluster time does not count outages, so the range starts a little before the hold's end.
  const ageMs = Number(explanation['cluster_time']) - end.cluster_time;
  const range = { sinceMs: Math.max(0, Date.now() - ageMs - PATIENCE_MS), untilMs: null };
  const { HistoryPages } = await import('../client/history.js');
  try {
    const page = await withRouter(
      { ...options, ...(typeof shard === 'string' && { shard }) },
      (router) =>
        new HistoryPages(router, { name }).read(
          firstCursor(range),
          SPANS_MAX,
          router.timeLeft(PATIENCE_MS),
        ),
    );
    const isIt = ({ kind, fencing_token: token }: SpanJson): boolean =>
      kind === 'hold' && token === end.fencing_token;
    return spansOf(page).findLast(isIt) ?? null;
  } catch (error) {
    if (isHoldfastError(error)) return null;
    throw error;
  }
}
