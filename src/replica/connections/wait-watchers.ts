/**
 * The connections that follow all waits of a session, for the session's stream over HTTP. Every
 * node applies the ends of waits, so a follower can serve a watcher as well as the leader.
 */
import { wordsOf } from '../../collections/bytes.js';
import type { Completion } from '../../core/locks/grants/completion.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import { OutcomeCode } from '../../schema/errors.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { SESSION_WATCHERS_MAX } from '../limits.js';
import type { Attachments } from './attachments.js';
import { timeoutMessage } from './claimant-names.js';
import type { Connection } from './connection.js';
import type { ReplyContext } from './context.js';
import { replyCompletion, replyRefusal } from './replies.js';

export interface WaitWatcher {
  readonly connection: Connection;
  /** Each result is a reply with this correlation id. */
  readonly correlation: number;
  /** Names the wait of the next such reply, by its free-form id or its sequence. */
  onEnd(place: number, requestId: string | number): void;
}

interface WatchersContext extends ReplyContext {
  readonly machine: LockMachine;
  readonly attachments: Attachments;
}

export class WaitWatchers {
  /** The watchers by session number, the oldest first. */
  private readonly bySession = new Map<number, WaitWatcher[]>();
  private readonly sessionOf = new Map<Connection, number>();

  constructor(private readonly state: WatchersContext) {}

  /**
   * Sends the watcher the result of every wait of the session that ends from now on. The caller
   * must have checked the session's secret. A connection follows at most one session.
   */
  add(sessionId: Uint8Array, watcher: WaitWatcher): void {
    const { connection } = watcher;
    const session = this.liveSession(sessionId, connection);
    if (session === 0 || connection.closed) return;
    const watchers = this.bySession.get(session) ?? [];
    this.bySession.set(session, watchers);
    this.sessionOf.set(connection, session);
    if (watchers.push(watcher) <= SESSION_WATCHERS_MAX) return;
    const oldest = watchers[0] as WaitWatcher;
    this.remove(oldest.connection);
    const message = `a node serves only the newest ${SESSION_WATCHERS_MAX} streams of a session`;
    replyRefusal(this.state, oldest.connection, 0, OutcomeCode.Limit, message, -1, 'watches');
  }

  remove(connection: Connection): void {
    const session = this.sessionOf.get(connection);
    if (session === undefined) return;
    this.sessionOf.delete(connection);
    const others = this.bySession.get(session)?.filter((each) => each.connection !== connection);
    if (others?.length) this.bySession.set(session, others);
    else this.bySession.delete(session);
  }

  /** The session's number if it is live on this node and the connection may use it; else 0. */
  liveSession(sessionId: Uint8Array, { principal }: Connection): number {
    const { machine } = this.state;
    const [id0 = 0, id1 = 0, id2 = 0, id3 = 0] = Int32Array.from(wordsOf(sessionId));
    const session = machine.findSession(principal, id0, id1, id2, id3);
    return session?.isLive === true ? machine.sessionNumberAt(session.slot) : 0;
  }

  onCompletion(completion: Completion): void {
    const watchers = this.bySession.get(completion.session);
    if (watchers === undefined) return;
    const { state } = this;
    const { place, outcome, locks } = completion;
    const id = state.machine.requestIdOf(completion);
    for (const watcher of watchers) {
      const { connection, correlation } = watcher;
      const isLate = outcome.code === OutcomeCode.WaitTimeout;
      const why = isLate ? timeoutMessage(state, connection, locks) : null;
      watcher.onEnd(place, id === null ? completion.sequence : decodeText(id));
      replyCompletion(state, connection, correlation, outcome, why);
    }
  }
}
