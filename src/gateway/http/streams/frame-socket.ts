/**
 * The binary protocol over a WebSocket. Each message holds whole length-prefixed frames. A
 * WebSocket cannot pause its peer, so a client that sends too much gets OVERLOADED and is closed.
 */

import { PRINCIPAL_BUILT_IN } from '../../../core/locks/command.js';
import type { ConnectionHandlers } from '../../../net/client-socket.js';
import { appendNotice } from '../../../net/client-socket.js';
import type { Origin } from '../../../replica/base/origin.js';
import { Connection } from '../../../replica/connections/connection.js';
import type { Credential } from '../../../replica/connections/identity.js';
import type { Transport } from '../../../replica/ports.js';
import { ErrorCode } from '../../../schema/errors.js';
import { FRAME_HEADER_BYTES, frameBytesAt } from '../../../wire/client/frame.js';
import { CloseCode, type SocketHandle, type SocketListener } from '../engines/engine.js';

export class FrameSocket implements SocketListener, Transport {
  private connection: Connection | null = null;
  private socket: SocketHandle | null = null;
  private isFull = false;

  constructor(
    private readonly id: number,
    private readonly caller: { readonly credential: Credential; readonly origin: Origin },
    private readonly handlers: ConnectionHandlers,
  ) {}

  get backlogBytes(): number {
    return this.socket?.backlogBytes ?? 0;
  }

  get isAwaitingHello(): boolean {
    return this.connection?.closed === false && !this.connection.hasHandshake;
  }

  onOpen(socket: SocketHandle): void {
    this.socket = socket;
    this.connection = new Connection(this.id, PRINCIPAL_BUILT_IN, this, 'websocket');
    this.connection.credential = this.caller.credential;
    this.connection.origin = this.caller.origin;
    this.handlers.onOpen(this.connection);
  }

  onMessage(bytes: Uint8Array, isBinary: boolean): void {
    const { connection, handlers } = this;
    if (connection === null || connection.closed) return;
    if (!isBinary) {
      this.socket?.end(CloseCode.UnsupportedData, 'send frames of the binary protocol');
      return;
    }
    let at = 0;
    while (at < bytes.length) {
      const size = frameBytesAt(bytes, at, bytes.length);
      const isWhole = size > 0 && at + size <= bytes.length;
      if (!isWhole || this.isFull) {
        appendNotice(
          connection,
          this.isFull ? ErrorCode.Overloaded : ErrorCode.BadRequest,
          'frame',
        );
        this.close();
        return;
      }
      const end = at + size;
      if (!handlers.onFrame(connection, bytes, at + FRAME_HEADER_BYTES, end)) {
        this.close();
        return;
      }
      at = end;
    }
  }

  onClose(): void {
    const { connection } = this;
    if (connection === null) return;
    connection.closed = true;
    this.handlers.onClose(connection);
  }

  flush(): void {
    const { connection, socket } = this;
    if (connection === null || socket === null || connection.out.length === 0) return;
    connection.sealFrame();
    this.handlers.onFlush?.(connection);
    // The engine copies the bytes, so the buffer can be reused.
    socket.send(connection.out.bytes.subarray(0, connection.out.length));
    connection.out.clear();
  }

  close(): void {
    this.flush();
    this.socket?.end(CloseCode.Normal, '');
  }

  pauseReading(): void {
    this.isFull = true;
  }

  resumeReading(): void {
    this.isFull = false;
  }
}
