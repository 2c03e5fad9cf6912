/** Waits for a new member to catch up, and reports how much of the leader's log it has. */
import { setTimeout as delay } from 'node:timers/promises';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import type { OnProgress, Progress } from '../../storage/progress.js';
import { formatDuration } from '../../views/format.js';
import type { ClusterOptions } from './cluster-options.js';
import { withLeader } from './leader-call.js';
import { askStatus } from './node-status.js';

/** A status costs the leader a digest, so it is not asked for more often. */
const POLL_MS = 1_000;

export interface CatchUp {
  readonly nodeId: number;
  readonly waitMs: number;
  readonly onProgress: OnProgress;
}

/** A member that is still fetching a snapshot has no entry yet. */
async function readCatchUp(options: ClusterOptions, nodeId: number): Promise<Required<Progress>> {
  const { counters, commitIndex: total } = await withLeader(options, askStatus);
  const done = Math.min(total, counters[`match_index_${nodeId}`] ?? 0);
  return { step: `node ${nodeId} is catching up`, unit: 'entries', done, total };
}

/** Resolves when the node has all that was committed at the call. Rejects with CONFLICT if late. */
export async function awaitCatchUp(options: ClusterOptions, task: CatchUp): Promise<void> {
  const { nodeId, waitMs, onProgress } = task;
  const untilMs = performance.now() + waitMs;
  let wanted: number | undefined;
  for (;;) {
    const progress = await readCatchUp(options, nodeId);
    wanted ??= progress.total;
    onProgress?.({ ...progress, done: Math.min(progress.done, wanted), total: wanted });
    if (progress.done >= wanted) return;
    if (performance.now() >= untilMs) {
      const has = `${progress.done} of ${wanted} entries after ${formatDuration(waitMs)}`;
      const message = `node ${nodeId} is a member, but has ${has}; run this again to wait longer`;
      throw new HoldfastError(ErrorCode.Conflict, { message });
    }
    await delay(Math.min(POLL_MS, Math.max(0, untilMs - performance.now())));
  }
}

/** Returns a function that reports the node's progress, if anybody watches and a report is due. */
export function catchUpReporter(options: ClusterOptions, task: CatchUp): () => Promise<void> {
  let dueMs = 0;
  return async () => {
    if (task.onProgress === undefined || performance.now() < dueMs) return;
    dueMs = performance.now() + POLL_MS;
    try {
      task.onProgress(await readCatchUp(options, task.nodeId));
    } catch (error) {
      // The membership change must not fail because its progress is unknown.
      if (!(error instanceof HoldfastError)) throw error;
    }
  };
}
