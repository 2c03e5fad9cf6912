/**
 * Starts snapshots and decides whether to publish them. A draft's digest must equal the live digest
 * at its index. If not, the draft is discarded, the log is kept and an error is logged.
 */
import { assert } from '../../collections/assert.js';
import type { SnapshotDraft } from '../ports.js';
import { Phase } from './compaction-state.js';
import type { SnapshotContext } from './context.js';

/** End of a turn: begins a snapshot of what is applied when enough log has come. */
export function compactWhenDue(state: SnapshotContext): void {
  const { compaction, options } = state;
  const snapshots = options.snapshots ?? null;
  if (compaction.phase > Phase.Flushing || snapshots === null) return;
  if (compaction.phase === Phase.Idle) {
    const { appliedIndex } = state;
    const isDue =
      compaction.isDue(appliedIndex, state.freeSpace.isLow) || compaction.isWanted(appliedIndex);
    if (!isDue || snapshots.isPinned) {
      prepare(state);
      return;
    }
    compaction.phase = Phase.Flushing;
  }
  if (!state.digestWork.tryFlush(state.machine)) {
    options.turn.soon();
    return;
  }
  compaction.phase = Phase.Making;
  state.counters.snapshots_begun += 1;
  compaction.draftIndex = state.appliedIndex;
  compaction.liveDigest = state.machine.digest();
  const mayCopy = compaction.isHeavyLoad && !isDoubted(state);
  compaction.hasLagged &&= compaction.isHeavyLoad;
  const isUrgent = compaction.hasLagged || compaction.isWanted(state.appliedIndex);
  compaction.restartCount();
  // Requesters poll, so a failed snapshot is not retried at once.
  compaction.wantedIndex = 0;
  // What is applied was handed to the log before: once sealed, it is on this node's disk.
  snapshots.make(state.appliedIndex, mayCopy ? state.machine : null, isUrgent);
}

/** Spreads the work of starting a snapshot over the turns before it is due. */
function prepare(state: SnapshotContext): void {
  const { compaction, machine, options } = state;
  const records = compaction.takeHashCredit();
  if (records > 0) machine.flushDigest(records);
  if (compaction.isCopyNear && !isDoubted(state)) options.snapshots?.prepareCopy?.(machine);
}

/** After any sign of memory corruption, snapshots are only made by replaying the log. */
function isDoubted({ counters }: SnapshotContext): boolean {
  return counters.snapshots_discarded + counters.snapshots_failed + counters.records_flipped > 0;
}

export function onDraft(state: SnapshotContext, draft: SnapshotDraft | null): void {
  const { compaction, options, counters } = state;
  const snapshots = options.snapshots ?? null;
  assert(compaction.phase === Phase.Making && snapshots !== null, 'draft: a draft was requested');
  if (draft === null) {
    counters.snapshots_failed += 1;
    compaction.phase = Phase.Idle;
    return;
  }
  assert(draft.index === compaction.draftIndex, 'draft: it has the requested index');
  compaction.phase = Phase.Ending;
  if (draft.digest === compaction.liveDigest) {
    compaction.onSnapshot(draft.index, draft.bytes);
    counters.snapshots_taken += 1;
    snapshots.keep(draft.index, Math.max(1, draft.index - compaction.policy.tailEntries + 1));
  } else {
    counters.snapshots_discarded += 1;
    snapshots.discard(draft.index, compaction.liveDigest);
  }
}

export function onKept(state: SnapshotContext, index: number, firstIndex: number): void {
  const { compaction, raft } = state;
  assert(
    compaction.phase === Phase.Ending && index === compaction.draftIndex,
    'kept: it is the draft',
  );
  assert(firstIndex <= index + 1, 'kept: no gap between snapshot and log');
  if (compaction.lag > 0) {
    compaction.hasLagged = true;
    state.counters.snapshots_lagging += 1;
  }
  compaction.phase = Phase.Idle;
  raft.compact(firstIndex - 1);
}

export function onDiscarded(state: SnapshotContext): void {
  state.compaction.phase = Phase.Idle;
}
