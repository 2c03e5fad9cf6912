/**
 * One event stream over HTTP, as server-sent events or WebSocket messages. Each stream has its own
 * connection to the replica, so a slow reader delays only itself.
 */

import { REQUEST_DEADLINE_MAX_MS } from '../../../limits.js';
import type { Origin } from '../../../replica/base/origin.js';
import type { Credential } from '../../../replica/connections/identity.js';
import { WATCH_OUT_BYTES_MAX } from '../../../replica/limits.js';
import { Commands } from '../../../schema/commands.js';
import { ErrorCode } from '../../../schema/errors.js';
import { LISTED_LOCK, LOCK_SUMMARY } from '../../../schema/rows/lock-rows.js';
import { eventOf, type Json } from '../../../views/event-json.js';
import { rowJson } from '../../../views/row-json.js';
import { operationOf } from '../../../wire/client/encode.js';
import { decodeReplies, type Reply } from '../../../wire/client/reply-decoder.js';
import type { PackValue } from '../../../wire/msgpack/writer.js';
import { InnerConnection, type LocalReplica } from '../../upstream/local-upstream.js';
import { detailOf } from '../api/refusals.js';
import { leaderOf } from '../api/responses.js';
import { errorBody } from '../requests/answer.js';
import { LeaderChanges } from './leader-changes.js';

/** The destination of a stream's messages. */
export interface EventSink {
  /** True while the reader is not keeping up. The stream then pauses. */
  readonly isBlocked: boolean;
  /** With this message, the reader has every event up to `revision`. */
  send(event: string, revision: number, data: Json): void;
  end(): void;
  /** Ends the stream after an exception. */
  fail(error: unknown): void;
}

export interface StreamReader {
  readonly credential: Credential;
  readonly origin: Origin;
}

/** The parameters of a stream. */
export interface StreamPlan {
  /** A lock or election, or null for `prefix`. */
  readonly name: string | null;
  readonly prefix: string | null;
  /** First revision wanted, null for the next one. */
  readonly revision: number | null;
  readonly snapshot: boolean;
  readonly isElection: boolean;
  /** True to accept this shard's part of a prefix. */
  readonly partial: true | null;
}

const WATCH = 1;
const READS_FROM = 2;

export class EventStream {
  private readonly inner: InnerConnection;
  private lastRead = READS_FROM - 1;
  /** Elections: watch messages held back until the leader's value has been read. */
  private readonly heldBack: Reply[] = [];
  private readonly leaders = new LeaderChanges();
  private isOver = false;
  private hasSentLocks = false;
  private hasBegun = false;

  constructor(
    replica: LocalReplica,
    caller: StreamReader,
    private readonly plan: StreamPlan,
    private readonly sink: EventSink,
    private readonly onOver: () => void,
    /** The shards that have names under the prefix, by this node's map. */
    private readonly ownersNow: () => readonly string[],
  ) {
    const backlog = (): number => (sink.isBlocked ? WATCH_OUT_BYTES_MAX + 1 : 0);
    const onFrame = (bytes: Uint8Array, start: number, end: number): void => {
      try {
        for (const reply of decodeReplies(bytes, start, end) ?? []) this.onReply(reply);
      } catch (error) {
        sink.fail(error);
      }
    };
    this.inner = new InnerConnection(replica, caller, onFrame, backlog);
    const { name, prefix, revision, snapshot, partial } = plan;
    this.sendQuery(
      WATCH,
      operationOf(Commands.Watch, { name, prefix, revision, snapshot, partial }),
    );
  }

  /** Called when the reader disconnects or the node stops. */
  close(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.inner.end();
    this.onOver();
  }

  private sendQuery(correlation: number, operation: readonly PackValue[]): void {
    this.inner.send(correlation, REQUEST_DEADLINE_MAX_MS, operation);
  }

  private onReply(reply: Reply): void {
    const isRevoked = reply.code === ErrorCode.Unauthenticated;
    if (this.isOver || (reply.correlation === 0 && !isRevoked)) return;
    // An observer whose read is refused must not be told that there is no leader.
    if (reply.correlation !== WATCH && reply.code === ErrorCode.Ok) {
      this.onLeaderRead(reply);
      return;
    }
    // The election's lock has moved to another shard, so the watch will end with COMPACTED.
    if (reply.correlation !== WATCH && reply.code === ErrorCode.WrongShard) return;
    if (reply.code !== ErrorCode.Watching) {
      this.sink.send('error', 0, errorBody(reply.code, reply.message, detailOf(reply)));
      this.sink.end();
      this.close();
      return;
    }
    const hasLocks = Array.isArray(reply.fields[2]);
    // Skip the watch's opening message: a client could resume from it and miss the snapshot.
    if (this.plan.snapshot && !this.hasSentLocks && !hasLocks) return;
    if (this.plan.isElection) this.onElectionMessage(reply);
    else this.onWatchMessage(reply);
    this.hasSentLocks ||= hasLocks;
  }

  private onWatchMessage(reply: Reply): void {
    const revision = Number(reply.fields[1]);
    const locks = reply.fields[2];
    const namesOwners = !this.hasBegun && this.plan.partial && this.plan.name === null;
    const owners = namesOwners && { owners: this.ownersNow() };
    this.hasBegun = true;
    if (Array.isArray(locks)) {
      const shown = this.plan.name === null ? LISTED_LOCK : LOCK_SUMMARY;
      const rows = locks.map((row) => rowJson(shown, row, { nowMs: reply.clusterTimeMs }));
      this.sink.send('snapshot', revision, {
        locks: rows,
        revision,
        first: !this.hasSentLocks,
        ...owners,
      });
      return;
    }
    const events = reply.fields[0];
    if (!Array.isArray(events) || events.length === 0) {
      this.sink.send('progress', revision, {
        revision,
        cluster_time: reply.clusterTimeMs,
        ...owners,
      });
      return;
    }
    for (const row of events) {
      const event = eventOf(row);
      this.sink.send(event.type, event.revision, event);
    }
  }

  /** Events do not carry the leader's value, so read it from this node, which has applied them. */
  private onElectionMessage(reply: Reply): void {
    this.heldBack.push(reply);
    this.lastRead += 1;
    this.sendQuery(
      this.lastRead,
      operationOf(Commands.Get, { name: this.plan.name ?? '', stale: true }),
    );
  }

  private onLeaderRead(reply: Reply): void {
    const watched = this.heldBack.shift();
    if (watched === undefined) return;
    const leader = leaderOf(reply.fields[0], reply.clusterTimeMs);
    const point = { revision: Number(watched.fields[1]), cluster_time: watched.clusterTimeMs };
    const rows: readonly unknown[] = Array.isArray(watched.fields[0]) ? watched.fields[0] : [];
    const changes = Array.isArray(watched.fields[2])
      ? [this.leaders.start(leader, point)]
      : this.leaders.after(rows.map(eventOf), leader, point);
    for (const change of changes) {
      this.sink.send(change.leader === null ? 'no_leader' : 'leader', change.revision, change);
    }
    if (changes.length === 0) this.sink.send('progress', point.revision, point);
  }
}
