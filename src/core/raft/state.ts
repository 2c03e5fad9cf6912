/** The mutable state of Raft. The rules are functions in the other files of this directory. */
import type { Prng } from '../../collections/prng.js';
import { ELECTION_TICKS_MIN, HEARTBEAT_TICKS, MEMBERS_MAX } from '../../limits.js';
import { ELECTION_DOUBLINGS_MAX } from '../limits.js';
import { Effects, Role } from './effects.js';
import { Lag } from './lag.js';
import type { RaftLog } from './log.js';
import type { Members, MembersAt } from './members.js';
import { Message, type MessageKind } from './message.js';
import type { Progress } from './progress.js';

/** Each process numbers forwarded reads from a random multiple of this, below 2^53. */
const FORWARDED_PER_LIFE = 2 ** 20;

export interface RaftTimers {
  readonly heartbeatTicks: number;
  /** The least election timeout. Each timeout is drawn from this up to its double. */
  readonly electionTicks: number;
}

export const DEFAULT_TIMERS: RaftTimers = {
  heartbeatTicks: HEARTBEAT_TICKS,
  electionTicks: ELECTION_TICKS_MIN,
};

/** A read round that waits for a majority to confirm the leader (thesis §6.4). */
export interface ReadRound {
  /** Number of the round in this process; heartbeats carry it and bring it back. */
  readonly round: number;
  /** Commit index when the round began. */
  readonly index: number;
  /** Node id of the requester: this node or a follower. */
  readonly from: number;
  /** The requester's own number for its reads. */
  readonly context: number;
  /** Node ids that have confirmed, this one included. */
  readonly confirmed: Set<number>;
}

/** A read that was passed on to the leader. */
export interface ForwardedRead {
  /** Its number on the wire. Unlike `context`, it is not reused after a restart. */
  readonly number: number;
  readonly context: number;
  /** Value of `ticks` at which it is aborted. */
  readonly deadline: number;
}

/** An append handed to the log and not yet durable: entries up to lastIndex. */
export interface PendingAppend {
  readonly appendId: number;
  lastIndex: number;
}

export class RaftState {
  readonly effects = new Effects();

  term: number;
  votedFor: number;
  role: Role = Role.Follower;
  /** Node id of the known leader of `term`, 0 for none. */
  leaderId = 0;
  commitIndex: number;
  /**
   * The highest committed index that this node has acknowledged and was then found to lack, as
   * after its disk was reverted; else 0. Invariant: it votes for no log that may lack it, also
   * after a restart.
   *
   * For example, A and B have committed entry 5, and B is put back to entry 2. If A fails, B's vote
   * could elect C, which has only entry 4. The grant in entry 5 would then be made a second time.
   */
  lostIndex = 0;
  /** The term of the leader that has shown the loss. A log of an earlier term may differ there. */
  lostTerm = 0;
  /**
   * A leader has lacked entries that this node has committed: other disks were reverted. The node
   * then takes no entry and answers no read, unless it is elected.
   */
  isAhead = false;
  /** Last index known to be on this node's disk. */
  durableIndex: number;

  /** Ticks since the last sign of a leader, or since the own election or quorum check began. */
  electionElapsed = 0;
  electionTimeout = 0;
  heartbeatElapsed = 0;
  /** Terms that this node has entered since it last knew a leader. */
  leaderlessTerms = 0;
  /** Leader only: from an append to its commit, and from a commit to this node's disk. */
  readonly commitLag = new Lag();
  readonly diskLag = new Lag();

  /** Granted (true) and refused votes of the running campaign, by node id. */
  readonly votes = new Map<number, boolean>();
  /** Leader only: one for each other member. */
  progress: Progress[] = [];
  /** Leader only: its first entry of this term is in the log; until then nothing is proposed. */
  isTermOpen = false;
  /** Leader only: index of that first entry. */
  termStartIndex = 0;
  /** Leader only: node id that leadership is being handed to, 0 for none, and ticks since then. */
  transferTarget = 0;
  transferElapsed = 0;
  /** Leader only: the newest Progress.matchOrder. */
  lastMatchOrder = 0;

  /** Leader only: rounds in the order they began. */
  readonly readRounds: ReadRound[] = [];
  /** Leader only: reads that wait for the first commit of this term (thesis §6.4, step 1). */
  readonly readsHeld: { readonly from: number; readonly context: number }[] = [];
  /** Follower: sent to the leader and not yet answered, oldest first. */
  readonly readsForwarded: ForwardedRead[] = [];
  lastForwarded: number;
  lastRound = 0;
  /** Ticks since the start. */
  ticks = 0;

  readonly pendingAppends: PendingAppend[] = [];
  lastAppendId = 0;
  /** Last index that was handed to the log, durable or not. */
  handedIndex: number;

  /** Scratch for quorum arithmetic. */
  readonly scratch = new Float64Array(MEMBERS_MAX);

  /** The members in force: those of the newest element. */
  members: Members;
  /** Memberships of the log, from that of its base on; never empty (membership.ts). */
  readonly memberships: MembersAt[];
  /** Set on a removed leader, which leads until its removal is committed. */
  isLeaving = false;

  /** `members`: those at the base of the log. `readMembers`: finds them in a membership entry. */
  constructor(
    readonly nodeId: number,
    members: Members,
    readonly log: RaftLog,
    readonly prng: Prng,
    readonly timers: RaftTimers,
    readonly readMembers: (data: Uint8Array) => Members,
    term: number,
    votedFor: number,
  ) {
    this.members = members;
    this.memberships = [{ index: log.baseIndex, members }];
    this.term = term;
    this.votedFor = votedFor;
    this.commitIndex = log.baseIndex;
    this.durableIndex = log.lastIndex;
    this.handedIndex = log.lastIndex;
    this.lastForwarded = prng.nextU32() * FORWARDED_PER_LIFE;
    resetElectionTimer(this);
  }

  get isVoter(): boolean {
    return this.members.voters.includes(this.nodeId);
  }
}

/**
 * Restarts the election timer with a new random timeout (Raft §5.2). A term that ends without a
 * leader doubles it, until it covers the voters' disks and the round trip. A pre-candidate waits
 * for no disk and retries at the base rate, so a majority that returns is found at once.
 */
export function resetElectionTimer(state: RaftState): void {
  const failedTerms = state.role === Role.PreCandidate ? 0 : Math.max(0, state.leaderlessTerms - 1);
  const least = state.timers.electionTicks << Math.min(failedTerms, ELECTION_DOUBLINGS_MAX);
  state.electionElapsed = 0;
  state.electionTimeout = least + state.prng.below(least);
}

/** Marks term and vote for storage; they go out as one record. */
export function saveHardState(state: RaftState): void {
  state.effects.hardState = { term: state.term, votedFor: state.votedFor };
}

/** A message in the current term, for the caller to fill and send. */
export function newMessage(state: RaftState, kind: MessageKind, to: number): Message {
  const message = new Message(kind, state.nodeId, to);
  message.term = state.term;
  return message;
}

/** Sends a message that does not depend on a pending write. */
export function sendNow(state: RaftState, message: Message): void {
  state.effects.messages.push(message);
}

/** Sends a message that must not leave before everything handed to the log so far is durable. */
export function sendWhenDurable(state: RaftState, message: Message): void {
  state.effects.messagesWhenDurable.push(message);
}

/** The leader's progress for `nodeId`; undefined for itself and for non-members. */
export function progressOf(state: RaftState, nodeId: number): Progress | undefined {
  for (let i = 0; i < state.progress.length; i += 1) {
    const progress = state.progress[i] as Progress;
    if (progress.nodeId === nodeId) return progress;
  }
  return undefined;
}

/** Aborts all pending read rounds; the host retries their reads. */
export function abortReads(state: RaftState): void {
  for (let i = 0; i < state.readRounds.length; i += 1) {
    const round = state.readRounds[i] as ReadRound;
    if (round.from === state.nodeId) state.effects.readsAborted.push(round.context);
  }
  for (let i = 0; i < state.readsHeld.length; i += 1) {
    const held = state.readsHeld[i] as { from: number; context: number };
    if (held.from === state.nodeId) state.effects.readsAborted.push(held.context);
  }
  for (let i = 0; i < state.readsForwarded.length; i += 1) {
    state.effects.readsAborted.push((state.readsForwarded[i] as ForwardedRead).context);
  }
  state.readRounds.length = 0;
  state.readsHeld.length = 0;
  state.readsForwarded.length = 0;
}

export function storeLoss(state: RaftState): void {
  state.effects.loss = { index: state.lostIndex, term: state.lostTerm, isAhead: state.isAhead };
}

export function setAhead(state: RaftState, isAhead: boolean): void {
  if (state.isAhead === isAhead) return;
  state.isAhead = isAhead;
  storeLoss(state);
}
