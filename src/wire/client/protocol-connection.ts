/**
 * The requesting side of one client protocol connection: handshake, framing, correlation and
 * back-pressure. Sockets, timers and retries belong to its owner.
 *
 * Invariant: no request is written before the node has accepted Hello and the owner has seen the
 * handshake. A request on a connection that ends earlier therefore had no effect.
 */
import { FRAME_OPERATIONS_MAX, REQUEST_DEADLINE_MAX_MS } from '../../limits.js';
import { ErrorCode } from '../../schema/errors.js';
import { OutBuffer } from '../msgpack/out-buffer.js';
import type { PackValue } from '../msgpack/writer.js';
import { beginFrame, endFrame, FRAME_HEADER_BYTES, frameBytesAt } from './frame.js';
import { FrameAssembler } from './frame-assembler.js';
import { decodeHandshake, type Handshake, helloOperation, refuseOldNode } from './handshake.js';
import { HELLO_CORRELATION, PendingRequests, type ReplyHandler } from './pending-requests.js';
import { decodeReplies, type Reply } from './reply-decoder.js';
import { encodeRequest } from './request.js';
import { type Dial, type Endpoint, formatEndpoint, type Transport } from './transport.js';

/** A node answers only whole frames, so on a slow link a large one would look like silence. */
const FRAME_BYTES = 16 * 1_024;

export interface ConnectionOptions {
  readonly dial: Dial;
  readonly endpoint: Endpoint;
  readonly clientName: string;
  /** The key of a silent connection, which the node may close to admit this one. */
  readonly replaces?: string | undefined;
  /** Replaces the Hello that is built from the name. */
  readonly hello?: readonly PackValue[];
  /** The deadline of Hello. The owner enforces it. */
  readonly handshakeMs: number;
}

/** None of these is called after close(). */
export interface ConnectionOwner<Request> extends ReplyHandler<Request> {
  /** The reply to Hello. `handshake` is null when it is an error or is malformed. */
  onHandshake(reply: Reply, handshake: Handshake | null): void;
  /** A chunk of bytes has arrived, and all complete replies in it have been delivered. */
  onReceived?(): void;
  /** `isWritable` has become true. */
  onWritable?(): void;
  /** The connection was lost. `error` is undefined when the node closed it. */
  onClose(error: Error | undefined): void;
}

/** The error of onClose when the node sent bytes that are not a valid frame. */
export class BadFrame extends Error {
  constructor() {
    super('it sent a frame that cannot be read');
  }
}

/** A deadline that a node accepts: a whole number from 1 to REQUEST_DEADLINE_MAX_MS. */
export function clampDeadline(ms: number): number {
  return Math.max(1, Math.min(Math.floor(ms), REQUEST_DEADLINE_MAX_MS));
}

export class ProtocolConnection<Request> {
  /** `host:port` as it was dialled. */
  readonly address: string;
  /** Stays true after the connection has ended. */
  wasOpen = false;
  isClosed = false;
  private hello: 'pending' | 'accepted' | 'rejected' = 'pending';
  private isBlocked = false;
  private readonly transport: Transport;
  private readonly assembler = new FrameAssembler(frameBytesAt);
  private readonly out = new OutBuffer();
  /** The frame that is open in `out`. There is none while `frameItems` is 0. */
  private framePosition = 0;
  private frameItems = 0;

  /** Dials at once, and sends Hello when the transport opens. */
  constructor(
    options: ConnectionOptions,
    private readonly owner: ConnectionOwner<Request>,
    readonly pending = new PendingRequests<Request>(),
  ) {
    this.address = formatEndpoint(options.endpoint);
    this.transport = options.dial(options.endpoint, {
      onOpen: (credential) => this.sendHello(options, credential),
      onBytes: (bytes) => this.onBytes(bytes),
      onDrain: () => {
        this.isBlocked = false;
        this.resume();
      },
      onClose: (error) => this.fail(error),
    });
  }

  /** True when flush() would write. */
  get isWritable(): boolean {
    return this.hello === 'accepted' && !this.isBlocked && !this.isClosed;
  }

  /** Bytes that were appended but not yet handed to the kernel. */
  get unsentBytes(): number {
    return this.out.length + (this.transport.unsentBytes ?? 0);
  }

  /** Buffers a request under an id from `pending.add`. If encoding throws, nothing is buffered. */
  append(correlation: number, deadlineMs: number, operation: readonly PackValue[]): void {
    const { out } = this;
    const { length } = out;
    if (this.frameItems === 0) this.framePosition = beginFrame(out);
    try {
      encodeRequest(out, correlation, deadlineMs, operation);
    } catch (error) {
      out.length = length; // A partial request would corrupt the frame.
      throw error;
    }
    this.frameItems += 1;
    if (
      this.frameItems === FRAME_OPERATIONS_MAX ||
      out.length - this.framePosition >= FRAME_BYTES
    ) {
      this.sealFrame();
    }
  }

  /** Writes all buffered requests in one write, now or as soon as the connection is writable. */
  flush(): void {
    const { out, transport } = this;
    if (!this.isWritable || out.length === 0) return;
    this.sealFrame();
    this.isBlocked = !transport.write(out.bytes.subarray(0, out.length));
    if (transport.unsentBytes === 0) out.clear();
    else out.take();
  }

  /** Leaves `pending` as it is, for the owner to fail or resend. Idempotent. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.transport.close();
  }

  /** Hello has its own buffer, because `out` may already hold requests. */
  private sendHello(options: ConnectionOptions, credential?: Uint8Array): void {
    if (this.isClosed) return;
    this.wasOpen = true;
    const out = new OutBuffer();
    const position = beginFrame(out);
    const hello = options.hello ?? helloOperation(options.clientName, credential, options.replaces);
    encodeRequest(out, HELLO_CORRELATION, clampDeadline(options.handshakeMs), hello);
    endFrame(out, position, 1);
    this.isBlocked = !this.transport.write(out.take());
  }

  private sealFrame(): void {
    if (this.frameItems > 0) endFrame(this.out, this.framePosition, this.frameItems);
    this.frameItems = 0;
  }

  private resume(): void {
    if (this.isWritable) this.owner.onWritable?.();
    this.flush();
  }

  private onBytes(bytes: Uint8Array): void {
    if (this.isClosed) return;
    const wasInHandshake = this.hello === 'pending';
    this.assembler.push(bytes);
    if (!this.deliverFrames()) this.fail(new BadFrame());
    if (this.isClosed) return;
    this.owner.onReceived?.();
    if (wasInHandshake) this.resume();
  }

  /** Returns false at an invalid frame. */
  private deliverFrames(): boolean {
    const { assembler } = this;
    while (!this.isClosed && assembler.next()) {
      const start = assembler.frameStart + FRAME_HEADER_BYTES;
      const replies = decodeReplies(assembler.bytes, start, assembler.frameEnd);
      if (replies === null) return false;
      for (const reply of replies) if (!this.isClosed) this.deliver(reply);
    }
    return !assembler.broken;
  }

  private deliver(reply: Reply): void {
    // A node refuses plain text and bad certificates with a notice, before it reads Hello.
    const answersHello =
      reply.correlation === HELLO_CORRELATION || reply.code === ErrorCode.Unauthenticated;
    if (this.hello !== 'pending' || !answersHello) {
      this.pending.route(reply, this.owner);
      return;
    }
    const answer = refuseOldNode(reply, this.address);
    const isAccepted = answer.code === ErrorCode.Ok;
    this.hello = isAccepted ? 'accepted' : 'rejected';
    this.owner.onHandshake(answer, isAccepted ? decodeHandshake(answer) : null);
  }

  private fail(error: Error | undefined): void {
    if (this.isClosed) return;
    this.close();
    this.owner.onClose(error);
  }
}
