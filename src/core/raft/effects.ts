/**
 * The output of Raft, which the host reads and clears after each turn.
 *
 * `messages` may be sent at once. Hard state, reset, truncation and entries go to the log in that
 * order, and `messagesWhenDurable` are sent only once they are durable (Raft §5.2, §5.3; thesis
 * §10.2.1).
 */
import { emptyList } from '../../collections/empty-list.js';
import type { Entry, Message } from './message.js';

export const Role = { Follower: 0, PreCandidate: 1, Candidate: 2, Leader: 3 } as const;
export type Role = (typeof Role)[keyof typeof Role];

/** Term and vote are written atomically; hashicorp/raft#661 shows the bug otherwise. */
export interface HardState {
  readonly term: number;
  /** Node id voted for in `term`, 0 for none. */
  readonly votedFor: number;
}

/** A committed index that a node has acknowledged and lost, and the term that showed it. */
export interface Loss {
  readonly index: number;
  readonly term: number;
  /** True if this node has committed entries that a leader turned out to lack. */
  readonly isAhead: boolean;
}

/** A follower needs entries that memory no longer holds: the log thread reads them. */
export interface LogReadRequest {
  readonly peer: number;
  readonly fromIndex: number;
  readonly toIndex: number;
}

/** The reads of one round may be answered once `index` is applied. */
export interface ReadState {
  readonly context: number;
  readonly index: number;
}

export class Effects {
  readonly messages: Message[] = [];
  /** Sent once this append and all earlier ones are durable. */
  readonly messagesWhenDurable: Message[] = [];
  /** Index of a snapshot that replaces the whole log, 0 for none. Precedes the truncation. */
  resetTo = 0;
  /** First index to truncate before appending, 0 for none. */
  truncateFrom = 0;
  readonly entries: Entry[] = [];
  /** Set when term or vote changed since the last turn. */
  hardState: HardState | null = null;
  /** Set when the loss has changed. It is stored before any message of this turn is sent. */
  loss: Loss | null = null;
  commitIndex = 0;
  readonly readStates: ReadState[] = [];
  /** Contexts of read rounds that will never be confirmed: the role or the leader changed. */
  readonly readsAborted: number[] = [];
  readonly logReads: LogReadRequest[] = [];
  /** The leader offers a snapshot of at least this index, 0 for none; and the leader's node id. */
  snapshotIndex = 0;
  snapshotFrom = 0;
  /** Role, term or known leader changed since the last turn. */
  roleChanged = false;

  /** True when the log has to do something before messagesWhenDurable may leave. */
  get hasAppend(): boolean {
    const hasEntries = this.truncateFrom !== 0 || this.entries.length !== 0;
    return hasEntries || this.resetTo !== 0 || this.hardState !== null;
  }

  clear(): void {
    emptyList(this.messages);
    emptyList(this.messagesWhenDurable);
    this.resetTo = 0;
    this.truncateFrom = 0;
    emptyList(this.entries);
    this.hardState = null;
    this.loss = null;
    emptyList(this.readStates);
    emptyList(this.readsAborted);
    emptyList(this.logReads);
    this.snapshotIndex = 0;
    this.snapshotFrom = 0;
    this.roleChanged = false;
  }
}
