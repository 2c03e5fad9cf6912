/**
 * The leader's outgoing appends, probes, heartbeats and snapshot offers (Raft §5.2, §5.3; thesis
 * §10.2.1).
 */
import { APPEND_BYTES_MAX, APPEND_ENTRIES_MAX } from '../../limits.js';
import { Entry, type EntryKind, type Message, MessageKind } from './message.js';
import type { Progress } from './progress.js';
import { newMessage, progressOf, type RaftState, sendNow } from './state.js';

/** Appends one entry of the leader's term and sends it on. Returns its index. */
export function appendAsLeader(state: RaftState, kind: EntryKind, data: Uint8Array): number {
  const entry = new Entry(state.log.lastIndex + 1, state.term, kind, data);
  state.log.append(entry);
  state.effects.entries.push(entry);
  for (let i = 0; i < state.progress.length; i += 1) {
    sendAppends(state, state.progress[i] as Progress);
  }
  return entry.index;
}

/** Sends what the follower lacks, as far as its window allows. */
export function sendAppends(state: RaftState, progress: Progress): void {
  while (!progress.isPaused && progress.nextIndex <= state.log.lastIndex) {
    if (!sendAppend(state, progress)) return;
  }
}

/** Sends the entries that thrifty replication has deferred. */
export function sendDeferred(state: RaftState): void {
  for (let i = 0; i < state.progress.length; i += 1) {
    const progress = state.progress[i] as Progress;
    if (progress.deferredBytes === 0) continue;
    progress.deferredBytes = 0;
    sendAppends(state, progress);
  }
}

/** Sends an append, even an empty one, to find where the follower's log matches. */
export function sendProbe(state: RaftState, progress: Progress): void {
  if (!progress.isPaused) sendAppend(state, progress);
}

function sendAppend(state: RaftState, progress: Progress): boolean {
  const log = state.log;
  const previous = progress.nextIndex - 1;
  if (previous < log.baseIndex) {
    offerSnapshot(state, progress);
    return false;
  }
  if (progress.nextIndex <= log.lastIndex && progress.nextIndex < log.windowFirst) {
    requestEntries(state, progress);
    return false;
  }
  const entries: Entry[] = [];
  let bytes = 0;
  let index = progress.nextIndex;
  while (index <= log.lastIndex && entries.length < APPEND_ENTRIES_MAX) {
    const entry = log.entryAt(index) as Entry;
    if (entries.length > 0 && bytes + entry.data.length > APPEND_BYTES_MAX) break;
    entries.push(entry);
    bytes += entry.data.length;
    index += 1;
  }
  sendEntries(state, progress, entries, bytes);
  return true;
}

function sendEntries(
  state: RaftState,
  progress: Progress,
  entries: readonly Entry[],
  bytes: number,
): void {
  const message = newMessage(state, MessageKind.Append, progress.nodeId);
  message.index = progress.nextIndex - 1;
  message.logTerm = state.log.termAt(message.index);
  message.commit = state.commitIndex;
  message.entries = entries;
  sendNow(state, message);
  progress.onSent(message.index + entries.length, entries.length, bytes);
}

function requestEntries(state: RaftState, progress: Progress): void {
  progress.isReading = true;
  state.effects.logReads.push({
    peer: progress.nodeId,
    fromIndex: progress.nextIndex,
    // The result is sent as one append, and a follower refuses more entries than this.
    toIndex: Math.min(state.log.windowFirst, progress.nextIndex + APPEND_ENTRIES_MAX) - 1,
  });
}

/** The log thread brought the entries that `requestEntries` asked for. */
export function handleEntriesRead(state: RaftState, peer: number, entries: readonly Entry[]): void {
  const progress = progressOf(state, peer);
  if (progress === undefined || !progress.isReading) return;
  progress.isReading = false;
  const first = entries[0];
  const isWanted = first !== undefined && first.index === progress.nextIndex;
  const last = entries[entries.length - 1];
  if (!isWanted || last === undefined || state.log.termAt(last.index) !== last.term) return;
  let bytes = 0;
  for (let i = 0; i < entries.length; i += 1) bytes += (entries[i] as Entry).data.length;
  sendEntries(state, progress, entries, bytes);
  sendAppends(state, progress);
}

/**
 * Asks the follower to fetch a snapshot that covers at least the log's base. The offer or the
 * transfer may fail, so the offer is repeated until it is answered.
 */
function offerSnapshot(state: RaftState, progress: Progress): void {
  if (!progress.isActive || progress.isAhead) return;
  const message = newMessage(state, MessageKind.SnapshotOffer, progress.nodeId);
  message.index = state.log.baseIndex;
  message.logTerm = state.log.baseTerm;
  sendNow(state, message);
  progress.becomeSnapshot(state.ticks);
}

/** Leader: repeats the offer to a follower that is alive but has not installed the snapshot. */
export function offerAgain(state: RaftState, progress: Progress): void {
  const isDue = state.ticks - progress.offeredAtTick >= state.timers.electionTicks;
  if (isDue) offerSnapshot(state, progress);
}

/** Leader: the heartbeat interval has passed. */
export function beatInterval(state: RaftState): void {
  state.heartbeatElapsed = 0;
  for (let i = 0; i < state.progress.length; i += 1) {
    (state.progress[i] as Progress).mayResend = true;
  }
  broadcastHeartbeat(state);
}

export function heartbeatTo(state: RaftState, progress: Progress): Message {
  const message = newMessage(state, MessageKind.Heartbeat, progress.nodeId);
  // Capped at matchIndex: the follower's later entries may be from another leader.
  message.commit = Math.min(progress.matchIndex, state.commitIndex);
  message.reject = progress.isAhead;
  return message;
}

/** Leader: sends heartbeats, which also ask for confirmation of the newest read round. */
export function broadcastHeartbeat(state: RaftState): void {
  // A read on a deferred follower needs the deferred entries.
  sendDeferred(state);
  const rounds = state.readRounds;
  const newest = rounds[rounds.length - 1];
  for (let i = 0; i < state.progress.length; i += 1) {
    const message = heartbeatTo(state, state.progress[i] as Progress);
    message.context = newest === undefined ? 0 : newest.round;
    sendNow(state, message);
  }
}
