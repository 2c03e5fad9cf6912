/**
 * The stream of a session: the result of each of its waits, so that a wait needs no connection of
 * its own. Every wait that ends after the first message has a `result`, or else the stream ends.
 */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../../limits.js';
import type { WaitWatchers } from '../../../replica/connections/wait-watchers.js';
import type { Health } from '../../../replica/read/health.js';
import { Commands } from '../../../schema/commands.js';
import { ErrorCode } from '../../../schema/errors.js';
import { operationOf } from '../../../wire/client/encode.js';
import { decodeReplies, type Reply } from '../../../wire/client/reply-decoder.js';
import { SESSION_PROGRESS_MS, SESSION_UNREAD_RESULTS_MAX } from '../../limits.js';
import { inReplica } from '../../upstream/in-replica.js';
import { InnerConnection, type LocalReplica } from '../../upstream/local-upstream.js';
import { detailOf, messageOf } from '../api/refusals.js';
import { grantOf } from '../api/responses.js';
import { errorBody } from '../requests/answer.js';
import { whyNotServing } from '../routes/node-routes.js';
import type { EventSink, StreamReader } from './event-stream.js';

export interface WaitingReplica extends LocalReplica {
  readonly waitWatchers: WaitWatchers;
  health(): Health;
}

export interface ProvenSession {
  readonly id: Uint8Array;
  readonly secret: Uint8Array;
}

const CHECK = 1;
const RESULT = 2;

export class SessionStream {
  private readonly inner: InnerConnection;
  /** The waits whose results the replica has written but not yet flushed, the oldest first. */
  private readonly ended: { place: number; request_id: string | null; sequence?: number }[] = [];
  private timer: NodeJS.Timeout | undefined;
  /** The results that were sent since the reader last kept up. */
  private unread = 0;
  private isOver = false;

  constructor(
    private readonly replica: WaitingReplica,
    reader: StreamReader,
    private readonly session: ProvenSession,
    private readonly sink: EventSink,
    private readonly onOver: () => void,
  ) {
    this.inner = new InnerConnection(replica, reader, (bytes, start, end) => {
      this.guard(() => {
        for (const reply of decodeReplies(bytes, start, end) ?? []) this.onReply(reply);
      });
    });
    // This read is linearizable and checks the secret. Its page is empty.
    const { id, secret } = session;
    const fields = { session: id, secret, afterToken: Number.MAX_SAFE_INTEGER };
    const operation = operationOf(Commands.SessionLeases, fields);
    this.inner.send(CHECK, REQUEST_DEADLINE_DEFAULT_MS, operation);
  }

  /** Called when the reader disconnects or the node stops. */
  close(): void {
    if (this.isOver) return;
    this.isOver = true;
    clearInterval(this.timer);
    this.inner.end();
    this.onOver();
  }

  private guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.sink.fail(error);
    }
  }

  /** Any notice ends the stream. After the install of a snapshot, results may be missing. */
  private onReply(reply: Reply): void {
    if (this.isOver) return;
    if (reply.correlation === RESULT) this.onResult(reply);
    else if (reply.correlation === CHECK && reply.code === ErrorCode.Ok) this.begin();
    else this.end(errorBody(reply.code, reply.message, detailOf(reply)));
  }

  private begin(): void {
    const { connection } = this.inner;
    const onEnd = (place: number, id: string | number): void => {
      const isKey = typeof id === 'string';
      this.ended.push(
        isKey ? { place, request_id: id } : { place, request_id: null, sequence: id },
      );
    };
    const watcher = { connection, correlation: RESULT, onEnd };
    inReplica(() => this.replica.waitWatchers.add(this.session.id, watcher));
    const tick = (): void => this.guard(() => this.report(whyNotServing(this.replica.health())));
    this.timer = setInterval(tick, SESSION_PROGRESS_MS).unref();
    this.report('');
  }

  /** A node that may be behind says nothing, so that the reader turns to another. */
  private report(whyBehind: string): void {
    const isLive =
      this.replica.waitWatchers.liveSession(this.session.id, this.inner.connection) > 0;
    if (!isLive) this.end(errorBody(ErrorCode.SessionExpired, '', {}));
    else if (whyBehind === '' && !this.sink.isBlocked) this.sink.send('progress', 0, {});
  }

  private onResult(reply: Reply): void {
    const { code } = reply;
    const wait = this.ended.shift();
    const result =
      code === ErrorCode.Ok ? grantOf(reply) : errorBody(code, messageOf(reply), detailOf(reply));
    this.sink.send('result', 0, { ...wait, ...result });
    this.unread = this.sink.isBlocked ? this.unread + 1 : 0;
    if (this.unread < SESSION_UNREAD_RESULTS_MAX) return;
    this.end(errorBody(ErrorCode.Overloaded, 'the results are read too slowly', {}));
  }

  private end(error: ReturnType<typeof errorBody>): void {
    this.sink.send('error', 0, error);
    this.sink.end();
    this.close();
  }
}
