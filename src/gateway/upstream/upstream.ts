/**
 * The base of the gateway's connections to a replica, local or remote. It tracks unanswered
 * requests and their timeouts, and the sessions that are attached to the connection.
 */

import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { ErrorCode } from '../../schema/errors.js';
import { PendingRequests, type ReplyHandler } from '../../wire/client/pending-requests.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { FORWARD_SLACK_MS, HTTP_ATTACHED_MAX } from '../limits.js';

/** The receiver of a request's replies. */
export interface Caller {
  /** The final reply, or a QUEUED reply before it. */
  onReply(reply: Reply): void;
  /** No reply will come. The argument is false only if the request was never sent. */
  onLost(mayHaveTakenEffect: boolean): void;
}

/** Discards the replies. */
export const NOBODY: Caller = { onReply: () => undefined, onLost: () => undefined };

export interface Waiting {
  caller: Caller;
  /** By performance.now(). */
  giveUpAtMs: number;
  readonly waitMs: number;
  /** The place in the lock's queue, or 0 if the request is not queued. */
  place: number;
}

export abstract class Upstream implements ReplyHandler<Waiting> {
  /** Attached sessions: id to secret, both in hexadecimal. */
  private readonly attached = new Map<string, string>();
  protected readonly waiting = new PendingRequests<Waiting>();
  private callerNumber = 0;

  /** Includes requests that wait in a lock's queue. */
  get unanswered(): number {
    return this.waiting.size;
  }

  /**
   * Sends an operation and returns its correlation id. `waitMs` extends the timeout once the
   * request is queued.
   */
  send(
    operation: readonly PackValue[],
    deadlineMs: number,
    waitMs: number,
    slackMs: number,
    caller: Caller,
  ): number {
    const giveUpAtMs = performance.now() + deadlineMs + slackMs;
    const correlation = this.waiting.add({ caller, giveUpAtMs, waitMs, place: 0 });
    try {
      this.write(correlation, deadlineMs, operation);
    } catch (error) {
      this.waiting.delete(correlation);
      throw error;
    }
    return correlation;
  }

  /** From now until `flush`, operations may be held back to go in one frame. They must be small. */
  gather(): void {
    // A connection to another node does that in every turn.
  }

  flush(): void {
    // See gather.
  }

  /** The caller has gone, so the leader should stop keeping its place in the queue alive (I7). */
  abandon(correlation: number, place: number): void {
    this.waiting.delete(correlation);
    const operation = [CommandKind.Abandon, correlation, place];
    this.send(operation, REQUEST_DEADLINE_DEFAULT_MS, 0, FORWARD_SLACK_MS, NOBODY);
  }

  /** Tells the leader which HTTP caller (paced-callers.ts) sends what follows without a session. */
  nameCaller(number: number): void {
    if (number === this.callerNumber) return;
    this.callerNumber = number;
    this.send([CommandKind.Ping, number], REQUEST_DEADLINE_DEFAULT_MS, 0, FORWARD_SLACK_MS, NOBODY);
  }

  isAttached(session: string, secret: string): boolean {
    return this.attached.get(session) === secret;
  }

  noteAttached(session: string, secret: string): void {
    if (this.attached.size >= HTTP_ATTACHED_MAX) this.attached.clear();
    this.attached.set(session, secret);
  }

  forgetAttached(session: string): void {
    this.attached.delete(session);
  }

  /** Sends the request, now or in this event loop turn. */
  protected abstract write(
    correlation: number,
    deadlineMs: number,
    operation: readonly PackValue[],
  ): void;

  /** A message to the whole connection (correlation id 0). */
  abstract onNotice(reply: Reply): void;

  /** Abandons the queued requests and reports them as lost. */
  protected loseQueued(): void {
    for (const correlation of this.waiting.select(({ place }) => place !== 0)) {
      const entry = this.waiting.get(correlation);
      if (entry === undefined) continue;
      this.abandon(correlation, entry.place);
      entry.caller.onLost(true);
    }
  }

  protected loseAll(mayHaveTakenEffect: boolean): void {
    const all = this.waiting.values();
    this.waiting.clear();
    for (const { caller } of all) caller.onLost(mayHaveTakenEffect);
  }

  /** Reports overdue requests as lost. Returns true if there were any. */
  protected loseLate(nowMs: number): boolean {
    if (this.waiting.size === 0) return false;
    const late = this.waiting.select(({ giveUpAtMs }) => giveUpAtMs <= nowMs);
    for (const correlation of late) {
      const entry = this.waiting.get(correlation);
      this.waiting.delete(correlation);
      entry?.caller.onLost(true);
    }
    return late.length > 0;
  }

  onReply(entry: Waiting, reply: Reply): void {
    if (reply.code === ErrorCode.Queued) {
      if (entry.place === 0) entry.giveUpAtMs += entry.waitMs;
      entry.place = Number(reply.fields[0]);
    }
    entry.caller.onReply(reply);
  }
}
