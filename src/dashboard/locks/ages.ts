/**
 * How long the present holders and waiters have held or waited. The lock's state has only cluster
 * time, which does not count outages, so the recorded start is taken from the history.
 */

import { formatDuration } from '../../views/format.js';
import type { SpanJson } from '../../views/json-types.js';
import { ESTIMATE_MARK } from '../parts.js';
import type { Lock, Owner } from './requests.js';

/** The two clocks may differ by this much without an outage. */
const TOLERANCE_MS = 1_000;

export interface Age {
  readonly text: string;
  readonly isEstimated: boolean;
}

function isSpanOf(owner: Owner, { kind, revision, fencing_token: token }: SpanJson): boolean {
  if ('place' in owner) return kind === 'wait' && revision === owner.place;
  return kind === 'hold' && token === owner.fencing_token;
}

/** `spans` has the latest first. A hold that was downgraded has two. */
export function ageOf(owner: Owner, lock: Lock, spans: readonly SpanJson[]): Age {
  const countedMs = lock.cluster_time - owner.since;
  const span = spans.findLast((each) => each.shard === lock.shard && isSpanOf(owner, each));
  const recordedMs = Date.now() - (span?.start_ms ?? Number.POSITIVE_INFINITY);
  // If it is shorter, the span is not the start of the lease, or the browser's clock is behind.
  const isRecorded = recordedMs >= countedMs - TOLERANCE_MS;
  const isEstimated = !isRecorded || span?.is_estimated === true;
  const text = formatDuration(isRecorded ? recordedMs : countedMs);
  return { text: isEstimated ? ESTIMATE_MARK + text : text, isEstimated };
}
