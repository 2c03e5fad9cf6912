/**
 * Installs the leader's snapshot on a lagging node (Raft §7). The snapshot is durable and its
 * machine is built before anything changes. Then, in one step, the log is reset, the machine is
 * replaced, and callers of skipped entries are answered from stored results (I5, I6).
 */

import { assert } from '../../collections/assert.js';
import type { Entry } from '../../core/raft/message.js';
import { ErrorCode, OutcomeCode } from '../../schema/errors.js';
import { ApplyProgress } from '../base/apply-progress.js';
import { knownMembers, membersOfState } from '../base/members.js';
import type { PendingBatch } from '../batches/pending.js';
import { replyBadRequest } from '../connections/bad-request.js';
import type { Connection } from '../connections/connection.js';
import {
  replyLostWait,
  replyNotLeader,
  replyOutcome,
  replyRefusal,
} from '../connections/replies.js';
import { replyWrongShard } from '../connections/shard-replies.js';
import type { FetchedSnapshot } from '../ports.js';
import { Phase } from './compaction-state.js';
import type { SnapshotContext } from './context.js';
import { decodeLogged } from './replay.js';

/** Fetches an offered snapshot. An offer during another job is ignored; the leader repeats it. */
export function onOffer(state: SnapshotContext, nodeId: number, index: number): void {
  const { compaction, options } = state;
  const snapshots = options.snapshots ?? null;
  if (snapshots === null || compaction.phase !== Phase.Idle) return;
  compaction.phase = Phase.Fetching;
  snapshots.fetch(nodeId, index);
}

export function onFetched(state: SnapshotContext, snapshot: FetchedSnapshot | null): void {
  const { compaction, counters } = state;
  compaction.phase = Phase.Idle;
  if (snapshot === null) {
    counters.snapshot_fetches_failed += 1;
    return;
  }
  compaction.onSnapshot(snapshot.index, snapshot.bytes);
  install(state, snapshot);
}

/** A batch whose entry is skipped, and the entry if this node still has it in memory. */
interface SkippedBatch {
  readonly batch: PendingBatch;
  readonly entry: Entry | null;
}

function install(state: SnapshotContext, snapshot: FetchedSnapshot): void {
  const { raft, attachments } = state;
  const { index, machine } = snapshot;
  const skipped = findSkipped(state, index);
  // Entries that came meanwhile may cover it: then they are applied as always.
  const { options } = state;
  const members =
    membersOfState(machine.members, options) ?? knownMembers(options.members, options);
  if (!raft.installSnapshot(index, snapshot.term, members)) return;
  state.counters.snapshots_installed += 1;
  state.machine = machine;
  // The skipped events are unknown here, so watches that need them end with COMPACTED (I9).
  state.events.begin(machine.revision + 1);
  state.appliedIndex = index;
  state.isApplyReading = false;
  state.applying = new ApplyProgress();
  state.compaction.onInstalled();
  for (const { batch, entry } of skipped) answerSkipped(state, batch, entry);
  for (let batch = state.pending.takeUpTo(index); batch !== null; ) {
    state.pending.give(batch);
    batch = state.pending.takeUpTo(index);
  }
  for (const { connection, correlation } of attachments.replaceState((place) =>
    machine.hasWait(place),
  )) {
    connection.waiting -= 1;
    replyLostWait(state, connection, correlation);
  }
  // All sessions were detached. NOT_LEADER makes clients find the leader and attach again.
  for (const connection of state.connections) {
    if (connection.hasHandshake) replyNotLeader(state, connection, 0);
  }
}

function findSkipped(state: SnapshotContext, index: number): SkippedBatch[] {
  const { raft, pending } = state;
  const skipped: SkippedBatch[] = [];
  for (let at = 0; at < pending.count; at += 1) {
    const batch = pending.at(at);
    if (batch.index > index) continue;
    const entry = raft.entryAt(batch.index);
    skipped.push({ batch, entry: entry?.term === batch.term ? entry : null });
  }
  return skipped;
}

/** The entry may or may not have been committed. A stored result proves that it took effect. */
function answerSkipped(state: SnapshotContext, batch: PendingBatch, entry: Entry | null): void {
  const { entryReader, command } = state;
  const isKnown = entry !== null && entryReader.open(entry.data);
  for (let position = 0; position < batch.count; position += 1) {
    if (isKnown) {
      assert(entryReader.next(), 'I5: every operation of a batch has its caller');
      decodeLogged(entryReader, entry.data, command);
    }
    const connection = batch.connections[position] as Connection | null;
    if (connection === null || connection.closed) continue;
    answerCaller(state, connection, batch.correlations[position] as number, isKnown);
  }
}

/** @param isKnown true if `state.command` is the caller's command */
function answerCaller(
  state: SnapshotContext,
  connection: Connection,
  correlation: number,
  isKnown: boolean,
): void {
  const { machine, command, outcome, attachments } = state;
  if (!isKnown || !machine.recall(command, outcome)) {
    state.counters.unknown_outcomes += 1;
    replyRefusal(state, connection, correlation, ErrorCode.UnknownOutcome);
    return;
  }
  if (outcome.code === OutcomeCode.Queued) {
    attachments.listen(outcome.revision, connection, correlation, !command.hasSession);
    connection.waiting += 1;
  }
  if (outcome.code === ErrorCode.WrongShard) replyWrongShard(state, connection, correlation);
  else if (outcome.code === OutcomeCode.BadRequest) {
    replyBadRequest(state, connection, correlation, command);
  } else replyOutcome(state, connection, correlation, outcome);
}
