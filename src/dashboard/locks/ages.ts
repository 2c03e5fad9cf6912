/**
 * How long the present holders and waiters have held or waited. The lock's state has only cluster
 * time, which does not count outages, so the recorded start is taken from the history.
 */

import { formatDuration } from '../../views/format.js';
import type { SpanJson } from '../../views/json-types.js';
import { ESTIMATE_MARK } from '../parts.js';
import type { Lock, Owner } from './requests.js';

/** An age by the wall clock may be this much below the age in cluster time and still be used. */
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
  // A shorter recorded age means that the lease began earlier, or the browser's clock is behind.
  const isRecorded = recordedMs >= countedMs - TOLERANCE_MS;
  const isEstimated = !isRecorded || span?.is_estimated === true;
  const text = formatDuration(isRecorded ? recordedMs : countedMs);
  return { text: isEstimated ? ESTIMATE_MARK + text : text, isEstimated };
}
