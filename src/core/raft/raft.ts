/**
 * The Raft state machine of one replica. It is deterministic, with no clock, no I/O and no
 * knowledge of locks. After each turn the host reads `effects`, calls takeAppend, carries the
 * effects out and clears them. The design follows etcd-io/raft (Ready, async storage writes); see
 * docs/internals/raft.md for the differences.
 */
import { assert } from '../../collections/assert.js';
import { Prng } from '../../collections/prng.js';
import { MEMBERS_MAX } from '../../limits.js';
import { type Effects, type HardState, type Loss, Role } from './effects.js';
import {
  becomeFollower,
  campaign,
  followLeader,
  handleVoteReply,
  handleVoteRequest,
} from './election.js';
import { RaftLog } from './log.js';
import type { Members } from './members.js';
import {
  ChangeRefusal,
  leaveWhenCommitted,
  mayCampaign,
  membershipIndex,
  noteAppended,
  noteCompacted,
  refuseChange,
} from './membership.js';
import { type Entry, EntryKind, type Message, MessageKind } from './message.js';
import { type Progress, ProgressState } from './progress.js';
import {
  answerConfirmedRounds,
  confirmRounds,
  handleReadIndex,
  handleReadIndexReply,
  requestReadIndex,
} from './read-index.js';
import {
  commitByMajority,
  handleAppend,
  handleAppendReply,
  handleHeartbeat,
  handleSnapshotOffer,
  handleSnapshotReply,
  installSnapshot,
} from './replication.js';
import {
  appendAsLeader,
  handleEntriesRead,
  offerAgain,
  sendAppends,
  sendDeferred,
  sendProbe,
} from './sending.js';
import {
  DEFAULT_TIMERS,
  newMessage,
  progressOf,
  RaftState,
  type RaftTimers,
  saveHardState,
  sendNow,
} from './state.js';
import { deferFollowers } from './thrifty-replication.js';
import { isLeaderDiskSlow, signsOfLife, tick } from './timers.js';
import { beginTransfer } from './transfer.js';

export interface RaftOptions {
  readonly nodeId: number;
  /** The membership at the base of the log. */
  readonly members: Members;
  /** Finds the members in the data of a membership entry. */
  readonly readMembers: (data: Uint8Array) => Members;
  /** The membership entries after the base, oldest first. */
  readonly membershipEntries: readonly Entry[];
  /**
   * Seeds election timeouts and the numbers of forwarded reads. It must differ at each start, or a
   * reply meant for the previous process could cause a stale read.
   */
  readonly seed: number;
  readonly timers?: RaftTimers | undefined;
  readonly hardState: HardState;
  /** The last `effects.loss` before the restart, if there was one. */
  readonly loss?: Loss | undefined;
  /** A commit index that was known before the restart, at most lastIndex; 0 when none was. */
  readonly commitIndex: number;
  /** The index and term before the first entry: 0, 0 without a snapshot. */
  readonly baseIndex: number;
  readonly baseTerm: number;
  readonly lastIndex: number;
  readonly termStarts: readonly { readonly index: number; readonly term: number }[];
  /** The newest entries, consecutive up to lastIndex. */
  readonly tail: readonly Entry[];
}

export class Raft {
  private readonly state: RaftState;

  constructor(options: RaftOptions) {
    assert(options.members.voters.length <= MEMBERS_MAX, 'members: at most MEMBERS_MAX voters');
    const log = new RaftLog(options.baseIndex, options.baseTerm);
    log.restore(options.termStarts, options.lastIndex, options.tail);
    // An installed snapshot may be durable before the term that came with it. This node cannot have
    // voted in a term that it has not stored.
    const isBehindBase = options.hardState.term < log.baseTerm;
    const { term, votedFor } = isBehindBase
      ? { term: log.baseTerm, votedFor: 0 }
      : options.hardState;
    assert(term >= log.lastTerm, 'hard state: term is not behind the log');
    this.state = new RaftState(
      options.nodeId,
      options.members,
      log,
      new Prng(options.seed),
      options.timers ?? DEFAULT_TIMERS,
      options.readMembers,
      term,
      votedFor,
    );
    this.state.lostIndex = options.loss?.index ?? 0;
    this.state.lostTerm = options.loss?.term ?? 0;
    this.state.isAhead = options.loss?.isAhead ?? false;
    for (const entry of options.membershipEntries) noteAppended(this.state, entry);
    if (isBehindBase) saveHardState(this.state);
    assert(options.commitIndex <= log.lastIndex, 'commit hint: not past the end of the log');
    this.state.commitIndex = Math.max(options.commitIndex, log.baseIndex);
  }

  /** What has to be done since the last clear(); valid until then. */
  get effects(): Effects {
    this.state.effects.commitIndex = this.state.commitIndex;
    return this.state.effects;
  }

  get nodeId(): number {
    return this.state.nodeId;
  }
  get role(): Role {
    return this.state.role;
  }
  get term(): number {
    return this.state.term;
  }
  /** Node id of the known leader, 0 for none. */
  get leaderId(): number {
    return this.state.leaderId;
  }
  get commitIndex(): number {
    return this.state.commitIndex;
  }
  /** True while this node lacks entries that it acknowledged, or has ones that a leader lacked. */
  get hasLostEntries(): boolean {
    return this.state.lostIndex > this.state.log.lastIndex || this.state.isAhead;
  }
  get durableIndex(): number {
    return this.state.durableIndex;
  }
  get lastIndex(): number {
    return this.state.log.lastIndex;
  }
  /** The newest membership in the log, committed or not. */
  get members(): Members {
    return this.state.members;
  }
  /** Index of the entry that holds `members`, or the base index if there is none. */
  get membershipIndex(): number {
    return membershipIndex(this.state);
  }
  /** Leader whose first entry of this term is in the log: it may propose. */
  get isProposing(): boolean {
    return (
      this.state.role === Role.Leader && this.state.isTermOpen && this.state.transferTarget === 0
    );
  }
  /** Leader that has not yet opened its term with a NoOp. */
  get needsNoOp(): boolean {
    return this.state.role === Role.Leader && !this.state.isTermOpen;
  }
  /** Leader with an entry of its own term committed: what it knows is current (thesis §6.4). */
  get isTermCommitted(): boolean {
    return this.state.isTermOpen && this.state.commitIndex >= this.state.termStartIndex;
  }
  /** Leader: index of the first entry of its term; entries before it are its predecessors'. */
  get termStartIndex(): number {
    return this.state.termStartIndex;
  }
  /** Leader: the number of ticks until it sends heartbeats. */
  get ticksToHeartbeat(): number {
    return this.timers.heartbeatTicks - this.state.heartbeatElapsed;
  }
  get timers(): RaftTimers {
    return this.state.timers;
  }
  /** Leader whose own disk is far behind those of a majority. */
  get isDiskSlow(): boolean {
    return isLeaderDiskSlow(this.state);
  }
  get isTransferring(): boolean {
    return this.state.transferTarget !== 0;
  }

  termAt(index: number): number {
    return this.state.log.termAt(index);
  }

  /** The entry when it is in memory, else undefined: read it from the disk. */
  entryAt(index: number): Entry | undefined {
    return this.state.log.entryAt(index);
  }

  /** Evicts entries up to `upTo` from memory while the given bounds are exceeded. */
  trimWindow(upTo: number, entriesMax: number, bytesMax: number): void {
    this.state.log.trimWindow(Math.min(upTo, this.state.durableIndex), entriesMax, bytesMax);
  }

  /** Entries up to this index are only in a snapshot. */
  get baseIndex(): number {
    return this.state.log.baseIndex;
  }

  /**
   * The host has a durable snapshot that covers `index`, and may have dropped the entries up to it:
   * a follower that needs one of them is offered the snapshot. `index`: at most what is applied.
   */
  compact(index: number): void {
    assert(index <= this.state.commitIndex, 'compact: only what is committed');
    this.state.log.compactTo(index);
    noteCompacted(this.state, index);
  }

  /**
   * Installs a durable snapshot from another node. Returns true if it replaces the whole log (see
   * effects.resetTo), and false if the log already holds what it covers.
   */
  installSnapshot(index: number, term: number, members: Members): boolean {
    // Adopt the snapshot's term, or a leader of an older term would mark this node as ahead.
    if (term > this.state.term) becomeFollower(this.state, term, 0);
    return installSnapshot(this.state, index, term, members);
  }

  /** What the leader knows of each other member. */
  get progress(): readonly Readonly<Progress>[] {
    return this.state.progress;
  }

  /** Messages that only say that this node is alive. The host sends them when it cannot tick. */
  signsOfLife(): Message[] {
    return signsOfLife(this.state);
  }

  /** One unit of time (TICK_MS) has passed. */
  tick(): void {
    tick(this.state);
  }

  /**
   * Appends an entry as leader. The first of a term must be a NoOp (Raft §8), later ones must not.
   * Returns its index, or 0 when this node may not propose. `isThrifty`: more batches follow soon,
   * and followers that the commit does not need may get this one with them
   * (thrifty-replication.ts).
   */
  propose(kind: EntryKind, data: Uint8Array, isThrifty = false): number {
    const state = this.state;
    if (kind === EntryKind.NoOp) {
      if (!this.needsNoOp) return 0;
      state.isTermOpen = true;
      state.termStartIndex = state.log.lastIndex + 1;
      return appendAsLeader(state, kind, data);
    }
    if (!this.isProposing) return 0;
    if (isThrifty && kind === EntryKind.Batch) deferFollowers(state, data.length);
    else sendDeferred(state);
    if (kind === EntryKind.Membership) return this.proposeMembers(data);
    return appendAsLeader(state, kind, data);
  }

  /** Whether `members` may be proposed now, and why not. */
  refuseChange(members: Members): ChangeRefusal {
    return refuseChange(this.state, members);
  }

  /** A removed member still receives the entry that removes it, but no later entries. */
  private proposeMembers(data: Uint8Array): number {
    const { state } = this;
    if (refuseChange(state, state.readMembers(data)) !== ChangeRefusal.None) return 0;
    const index = appendAsLeader(state, EntryKind.Membership, data);
    noteAppended(state, state.log.entryAt(index) as Entry);
    commitByMajority(state);
    answerConfirmedRounds(state);
    return index;
  }

  /**
   * Numbers the append that `effects` describes, before it is handed to the log. The log answers
   * with onAppended(appendId). Ids rise by one.
   */
  takeAppend(): number {
    const state = this.state;
    state.lastAppendId += 1;
    const entries = state.effects.entries;
    const last = entries[entries.length - 1];
    if (last !== undefined) state.handedIndex = last.index;
    state.pendingAppends.push({ appendId: state.lastAppendId, lastIndex: state.handedIndex });
    return state.lastAppendId;
  }

  /** Everything up to this append is on disk: the leader counts itself (thesis §10.2.1). */
  onAppended(appendId: number): void {
    const state = this.state;
    while (state.pendingAppends.length > 0) {
      const pending = state.pendingAppends[0] as { appendId: number; lastIndex: number };
      if (pending.appendId > appendId) break;
      state.pendingAppends.shift();
      if (pending.lastIndex > state.durableIndex) state.durableIndex = pending.lastIndex;
    }
    assert(state.durableIndex <= state.log.lastIndex, 'durable: not past the end of the log');
    commitByMajority(state);
    if (state.isLeaving) leaveWhenCommitted(state);
  }

  /** The log read what a LogReadRequest for `peer` asked; empty when it was cut meanwhile. */
  onEntriesRead(peer: number, entries: readonly Entry[]): void {
    handleEntriesRead(this.state, peer, entries);
  }

  /** Asks for a linearizable read point; answered in effects.readStates or readsAborted. */
  readIndex(context: number): void {
    requestReadIndex(this.state, context);
  }

  /** Hands leadership to `target`. False when that cannot begin here and now. */
  transfer(target: number): boolean {
    return beginTransfer(this.state, target);
  }

  /** Takes one message of another replica, or this node's own vote once it is durable. */
  step(message: Message): void {
    const state = this.state;
    assert(message.to === state.nodeId, 'step: the message is for this node');
    if (message.term > state.term) {
      if (!this.adoptTerm(message)) return;
    } else if (message.term < state.term) {
      this.answerStale(message);
      return;
    }
    switch (message.kind) {
      case MessageKind.PreVote:
      case MessageKind.Vote:
        handleVoteRequest(state, message);
        return;
      case MessageKind.PreVoteReply:
      case MessageKind.VoteReply:
        handleVoteReply(state, message);
        return;
      case MessageKind.Append:
        followLeader(state, message.from);
        handleAppend(state, message);
        return;
      case MessageKind.Heartbeat:
        followLeader(state, message.from);
        handleHeartbeat(state, message);
        return;
      case MessageKind.SnapshotOffer:
        followLeader(state, message.from);
        handleSnapshotOffer(state, message);
        return;
      default:
        this.stepOwnTerm(message);
    }
  }

  /** A later term (Raft §5.1). False when the message must not move this node. */
  private adoptTerm(message: Message): boolean {
    const state = this.state;
    const isVote = message.kind === MessageKind.Vote || message.kind === MessageKind.PreVote;
    if (isVote && message.context !== 1) {
      // Thesis §4.2.3, §6.2: ignore vote requests while the current leader is heard.
      const hearsLeader =
        state.leaderId !== 0 && state.electionElapsed < state.timers.electionTicks;
      if (hearsLeader) return false;
    }
    if (message.kind === MessageKind.PreVote) return true;
    if (message.kind === MessageKind.PreVoteReply && !message.reject) return true;
    const isFromLeader =
      message.kind === MessageKind.Append ||
      message.kind === MessageKind.Heartbeat ||
      message.kind === MessageKind.SnapshotOffer;
    becomeFollower(state, message.term, isFromLeader ? message.from : 0);
    return true;
  }

  /** Answers a leader or pre-candidate of an earlier term so that it catches up. */
  private answerStale(message: Message): void {
    const state = this.state;
    if (message.kind === MessageKind.Append || message.kind === MessageKind.Heartbeat) {
      // A node that PreVote keeps from campaigning must still be able to depose a stale leader. A
      // rejection would not do: the sender may lead this term by now, and would back up without a
      // hint.
      sendNow(state, newMessage(state, MessageKind.HeartbeatReply, message.from));
    } else if (message.kind === MessageKind.PreVote) {
      const reply = newMessage(state, MessageKind.PreVoteReply, message.from);
      reply.reject = true;
      sendNow(state, reply);
    }
  }

  private stepOwnTerm(message: Message): void {
    const state = this.state;
    if (message.kind === MessageKind.ReadIndexReply) {
      handleReadIndexReply(state, message);
    } else if (message.kind === MessageKind.TimeoutNow) {
      if (mayCampaign(state) && state.role !== Role.Leader) campaign(state, true);
    } else if (state.role === Role.Leader) {
      this.stepLeader(message);
      if (state.isLeaving) leaveWhenCommitted(state);
    }
  }

  private stepLeader(message: Message): void {
    const state = this.state;
    if (message.kind === MessageKind.AppendReply) {
      handleAppendReply(state, message);
    } else if (message.kind === MessageKind.ReadIndex) {
      handleReadIndex(state, message);
    } else if (message.kind === MessageKind.Transfer) {
      beginTransfer(state, message.context);
    } else if (message.kind === MessageKind.HeartbeatReply) {
      this.stepHeartbeatReply(message);
    } else if (message.kind === MessageKind.SnapshotReply) {
      handleSnapshotReply(state, message);
    }
  }

  private stepHeartbeatReply(message: Message): void {
    const state = this.state;
    const progress = progressOf(state, message.from);
    if (progress === undefined) return;
    progress.hasLostEntries = message.reject;
    const mayResend = progress.onHeartbeatReply();
    if (mayResend && progress.state === ProgressState.Snapshot) {
      offerAgain(state, progress);
    } else if (mayResend && progress.matchIndex < state.log.lastIndex) {
      if (progress.nextIndex <= state.log.lastIndex) sendAppends(state, progress);
      else sendProbe(state, progress);
    }
    confirmRounds(state, message.from, message.context);
  }
}
