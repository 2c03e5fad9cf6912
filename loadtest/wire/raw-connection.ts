/**
 * A low-overhead client connection without retries or sessions. The requests of one event loop turn
 * are sent as one frame in one write. The reader passed to the callback is reused.
 */
import net from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { writeOut } from '../../src/net/socket-writer.js';
import { CommandKind } from '../../src/schema/commands.js';
import {
  beginFrame,
  endFrame,
  FRAME_HEADER_BYTES,
  frameBytesAt,
} from '../../src/wire/client/frame.js';
import { FrameAssembler } from '../../src/wire/client/frame-assembler.js';
import { encodeRequest } from '../../src/wire/client/request.js';
import { OutBuffer } from '../../src/wire/msgpack/out-buffer.js';
import type { PackValue } from '../../src/wire/msgpack/writer.js';
import type { LoadCredentials } from '../cluster/secured.js';
import { ReplyReader } from './reply-reader.js';
import { webSocketStream } from './websocket-stream.js';

/** Requests after which a frame is sent without waiting for the turn to end. */
const FRAME_REQUESTS_MAX = 1_024;
/** Shared by all connections, because each chunk is consumed before the next is read. */
const READ_BUFFER = new Uint8Array(64 * 1_024);

/** Correlation of the hello that every connection begins with. */
export const HELLO = 1;

export interface RawHandlers {
  /** `reader` is positioned on a reply, whose fields are `bytes` fieldsStart … fieldsEnd. */
  onReply(reader: ReplyReader, bytes: Uint8Array): void;
  onClose(): void;
}

export class RawConnection {
  bytesSent = 0;
  bytesReceived = 0;
  /** When the replies that are being handled were read, performance.now(). */
  receivedMs = 0;
  private readonly out = new OutBuffer();
  private readonly socket: Duplex;
  private readonly assembler = new FrameAssembler(frameBytesAt);
  private readonly reader = new ReplyReader();
  private framePosition = 0;
  private requests = 0;
  private isFlushAsked = false;
  private readonly onFlush = (): void => this.flush();

  constructor(
    host: string,
    port: number,
    private readonly handlers: RawHandlers,
    transport: 'tcp' | 'websocket' | LoadCredentials = 'tcp',
  ) {
    const buffer = READ_BUFFER;
    const callback = (length: number): boolean => {
      this.onChunk(buffer.subarray(0, length));
      return true;
    };
    const options = { host, port, noDelay: true, onread: { buffer, callback } };
    if (transport === 'websocket') {
      this.socket = webSocketStream(host, port).on('data', (chunk: Buffer) => this.onChunk(chunk));
    } else if (transport === 'tcp') this.socket = net.connect(options);
    else this.socket = tls.connect({ ...options, ca: transport.ca }).setNoDelay();
    const token = typeof transport === 'string' ? [] : [transport.token];
    // The owner is notified by the 'close' event that follows.
    this.socket.on('error', () => undefined);
    this.socket.on('close', () => handlers.onClose());
    this.begin();
    this.send(HELLO, -1, [CommandKind.Hello, 1, 'loadtest', ...token]);
    this.end();
  }

  /** Makes sure that a frame is open; the caller encodes one request into it, then end(). */
  begin(): OutBuffer {
    if (this.requests === 0) this.framePosition = beginFrame(this.out);
    return this.out;
  }

  end(): void {
    this.requests += 1;
    if (this.requests >= FRAME_REQUESTS_MAX) this.flush();
    else if (!this.isFlushAsked) {
      this.isFlushAsked = true;
      setImmediate(this.onFlush);
    }
  }

  /** Encodes any request, off the hot path; between begin() and end(). */
  send(correlation: number, deadlineMs: number, operation: readonly PackValue[]): void {
    encodeRequest(this.out, correlation, deadlineMs, operation);
  }

  close(): void {
    this.socket.destroy();
  }

  private flush(): void {
    this.isFlushAsked = false;
    if (this.requests === 0 || this.socket.destroyed) return;
    const { out } = this;
    endFrame(out, this.framePosition, this.requests);
    this.requests = 0;
    this.bytesSent += out.length;
    writeOut(this.socket, out);
  }

  private onChunk(chunk: Uint8Array): void {
    this.receivedMs = performance.now();
    this.bytesReceived += chunk.length;
    const { assembler, reader, handlers } = this;
    // Requests made while handling this chunk are flushed at its end.
    this.isFlushAsked = true;
    assembler.push(chunk);
    while (assembler.next()) {
      const start = assembler.frameStart + FRAME_HEADER_BYTES;
      reader.open(assembler.bytes, start, assembler.frameEnd);
      while (reader.next()) handlers.onReply(reader, assembler.bytes);
      if (reader.broken) break;
    }
    if (assembler.broken || reader.broken) this.close();
    this.flush();
  }
}
