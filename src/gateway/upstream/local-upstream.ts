/**
 * The gateway's in-memory connection to this node's own replica. Replies are decoded when the
 * replica flushes the connection at the end of its turn.
 */
import { assert } from '../../collections/assert.js';
import { PRINCIPAL_BUILT_IN } from '../../core/locks/command.js';
import { type Origin, UNKNOWN_ORIGIN } from '../../replica/base/origin.js';
import { Connection } from '../../replica/connections/connection.js';
import type { Credential } from '../../replica/connections/identity.js';
import type { Transport } from '../../replica/ports.js';
import { ErrorCode } from '../../schema/errors.js';
import { beginFrame, endFrame, FRAME_HEADER_BYTES, frameBytesAt } from '../../wire/client/frame.js';
import { decodeReplies, type Reply } from '../../wire/client/reply-decoder.js';
import { encodeRequest } from '../../wire/client/request.js';
import { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { inReplica } from './in-replica.js';
import { Upstream } from './upstream.js';
import type { UpstreamCaller } from './upstream-caller.js';

/** The part of the replica that the gateway uses. */
export interface LocalReplica {
  connectionOpened(connection: Connection): void;
  connectionClosed(connection: Connection): void;
  receive(connection: Connection, bytes: Uint8Array, start: number, end: number): boolean;
  /** Called before the complete frames in `connection.out` are delivered. */
  onFlush?(connection: Connection): void;
}

/** A connection to the replica in this process. `onFrame` may keep the bytes that it is given. */
export class InnerConnection implements Transport {
  readonly connection: Connection;
  private readonly scratch = new OutBuffer();
  private framePosition = 0;
  private appended = 0;

  constructor(
    private readonly replica: LocalReplica,
    {
      credential,
      origin = UNKNOWN_ORIGIN,
    }: { readonly credential: Credential; readonly origin?: Origin },
    private readonly onFrame: (bytes: Uint8Array, start: number, end: number) => void,
    private readonly backlog: () => number = () => 0,
  ) {
    this.connection = new Connection(0, PRINCIPAL_BUILT_IN, this, 'http');
    this.connection.credential = credential;
    this.connection.origin = origin;
    this.connection.hasHandshake = true;
    inReplica(() => replica.connectionOpened(this.connection));
  }

  get backlogBytes(): number {
    return this.backlog();
  }

  send(correlation: number, deadlineMs: number, operation: readonly PackValue[]): void {
    this.append(correlation, deadlineMs, operation);
    this.deliver();
  }

  /** Adds a request to the frame that `deliver` sends. */
  append(correlation: number, deadlineMs: number, operation: readonly PackValue[]): void {
    const { scratch } = this;
    if (this.appended === 0) {
      scratch.clear();
      this.framePosition = beginFrame(scratch);
    }
    encodeRequest(scratch, correlation, deadlineMs, operation);
    this.appended += 1;
  }

  deliver(): void {
    const { replica, connection, scratch, appended } = this;
    if (appended === 0) return;
    this.appended = 0;
    endFrame(scratch, this.framePosition, appended);
    inReplica(() => replica.receive(connection, scratch.bytes, FRAME_HEADER_BYTES, scratch.length));
  }

  /** The bytes are taken out first, because `onFrame` may send further requests. */
  flush(): void {
    const { connection } = this;
    connection.sealFrame();
    this.replica.onFlush?.(connection);
    const bytes = connection.out.take();
    let at = 0;
    while (at < bytes.length) {
      const end = at + frameBytesAt(bytes, at, bytes.length);
      assert(end > at, 'the replica writes frames within their bound');
      this.onFrame(bytes, at + FRAME_HEADER_BYTES, end);
      at = end;
    }
  }

  /** The replica ends the connection. Its last replies are delivered once the replica returns. */
  close(): void {
    this.end();
    queueMicrotask(() => this.flush());
  }

  end(): void {
    if (this.connection.closed) return;
    this.connection.closed = true;
    inReplica(() => this.replica.connectionClosed(this.connection));
  }

  pauseReading(): void {
    // There is no socket to pause. HTTP_CALLS_MAX bounds the gateway's requests.
  }

  resumeReading(): void {
    // See pauseReading.
  }
}

export class LocalUpstream extends Upstream {
  private readonly inner: InnerConnection;
  private isGathering = false;

  constructor(replica: LocalReplica, caller: UpstreamCaller) {
    super();
    this.inner = new InnerConnection(replica, caller, (bytes, start, end) => {
      for (const reply of decodeReplies(bytes, start, end) ?? []) this.waiting.route(reply, this);
    });
  }

  get isClosed(): boolean {
    return this.inner.connection.closed;
  }

  close(): void {
    this.inner.end();
    this.loseAll(true);
  }

  override gather(): void {
    this.isGathering = true;
  }

  override flush(): void {
    this.isGathering = false;
    this.inner.deliver();
  }

  protected override write(
    correlation: number,
    deadlineMs: number,
    operation: readonly PackValue[],
  ): void {
    if (this.isClosed) queueMicrotask(() => this.loseAll(false));
    else if (this.isGathering) this.inner.append(correlation, deadlineMs, operation);
    else this.inner.send(correlation, deadlineMs, operation);
  }

  /** A node that has stepped down keeps no waits alive, so queued callers must retry elsewhere. */
  override onNotice(reply: Reply): void {
    if (reply.code === ErrorCode.NotLeader) this.loseQueued();
    else if (reply.code === ErrorCode.Unauthenticated) this.loseAll(true);
  }
}
