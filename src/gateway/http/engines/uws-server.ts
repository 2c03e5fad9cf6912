/**
 * The HTTP engine on uWebSockets.js. uws-library.ts loads the library.
 *
 * A request and its buffers are valid only until the library's callback returns, so what is needed
 * later is copied. Each response leaves in one corked write.
 */
import { STATUS_CODES } from 'node:http';
import { createServer } from 'node:net';
import { FRAME_BYTES_MAX } from '../../../limits.js';
import { CONNECTION_OUT_BYTES_MAX } from '../../../replica/limits.js';
import { type Headers, HttpCall, type ResponsePort, SSE_COMMENT } from '../requests/http-call.js';
import { RequestHead } from '../requests/request-head.js';
import {
  CloseCode,
  type HttpHandlers,
  type HttpServer,
  type SocketHandle,
  type SocketListener,
  WEBSOCKET_IDLE_S,
  WEBSOCKET_SUBPROTOCOL,
} from './engine.js';
import type { UwsApp, UwsLibrary, UwsRequest, UwsResponse, UwsSocket } from './uws-library.js';
import { uwsOriginOf } from './uws-origin.js';

/** uSockets: refuse a port that another process listens on, instead of sharing it. */
const EXCLUSIVE_PORT = 1;
/** The library closes idle connections after 8 to 12 s, and has no option for it. */
const KEEP_ALIVE = 'timeout=7';
const NO_CONTENT = 204;

class UwsResponsePort implements ResponsePort {
  constructor(
    private readonly response: UwsResponse,
    private readonly isHead: boolean,
  ) {}

  read(onChunk: (chunk: Buffer, isLast: boolean) => void): void {
    this.response.onData((chunk, isLast) => onChunk(Buffer.from(chunk), isLast));
  }

  respond(status: number, headers: Headers, body: string | Uint8Array): void {
    const { response } = this;
    response.cork(() => {
      this.writeHead(status, headers);
      if (status === NO_CONTENT) {
        response.endWithoutBody();
      } else if (this.isHead) {
        // If endWithoutBody is given the length, the library closes at the next request.
        response.writeHeader('content-length', String(Buffer.byteLength(body)));
        response.endWithoutBody();
      } else {
        response.end(body);
      }
    });
  }

  beginStream(headers: Headers, onWritable: () => void): void {
    const { response } = this;
    response.onWritable(() => {
      // With an onWritable handler, uWebSockets.js sends its backlog only at the next write.
      if (this.write(SSE_COMMENT)) onWritable();
      return true;
    });
    response.cork(() => {
      this.writeHead(200, headers);
      response.write(SSE_COMMENT);
    });
  }

  closeOnHangUp(): void {
    // The library always closes a half-closed connection.
  }

  write(text: string): boolean {
    let isTaken = true;
    this.response.cork(() => {
      isTaken = this.response.write(text);
    });
    return isTaken;
  }

  endStream(): void {
    this.response.cork(() => this.response.end());
  }

  abort(): void {
    this.response.close();
  }

  private writeHead(status: number, headers: Headers): void {
    const { response } = this;
    response.writeStatus(`${status} ${STATUS_CODES[status]}`);
    for (const [name, value] of headers) response.writeHeader(name, value);
    response.writeHeader('keep-alive', KEEP_ALIVE);
  }
}

function callOf(response: UwsResponse, request: UwsRequest): HttpCall {
  const method = request.getMethod().toUpperCase();
  const query = request.getQuery() ?? '';
  const head = new RequestHead(method, request.getUrl(), query, uwsOriginOf(response));
  request.forEach((name, value) => {
    head.addHeader(name, value);
  });
  const call = new HttpCall(head, new UwsResponsePort(response, method === 'HEAD'));
  response.onAborted(() => call.disconnected());
  return call;
}

class UwsSocketHandle implements SocketHandle {
  isOpen = true;

  constructor(private readonly socket: UwsSocket<SocketData>) {}

  get backlogBytes(): number {
    return this.isOpen ? this.socket.getBufferedAmount() : 0;
  }

  send(message: string | Uint8Array): void {
    if (!this.isOpen) return;
    this.socket.cork(() => {
      this.socket.send(message, typeof message !== 'string', false);
    });
  }

  end(code: number, reason: string): void {
    if (this.isOpen) this.socket.end(code, reason);
  }
}

interface SocketData {
  listener: SocketListener;
  handle: UwsSocketHandle | null;
}

export class UwsServer implements HttpServer {
  private readonly app: UwsApp;
  private readonly sockets = new Set<UwsSocketHandle>();

  constructor(
    private readonly library: UwsLibrary,
    private readonly handlers: HttpHandlers,
  ) {
    this.app = library.App();
    this.app.any('/*', (response, request) => {
      const call = callOf(response, request);
      // The library takes the first length; a proxy in front of it may have taken the other.
      if (call.head.hasTwoLengths) response.close();
      else handlers.onCall(call);
    });
    this.app.ws<SocketData>('/*', {
      maxPayloadLength: FRAME_BYTES_MAX + 4,
      maxBackpressure: 2 * CONNECTION_OUT_BYTES_MAX,
      // Close the connection instead of dropping messages beyond maxBackpressure.
      closeOnBackpressureLimit: 1,
      idleTimeout: WEBSOCKET_IDLE_S,
      sendPingsAutomatically: true,
      upgrade: (response, request, context) => this.upgrade(response, request, context),
      open: (socket) => this.open(socket),
      message: (socket, message, isBinary) => {
        socket.getUserData().listener.onMessage(new Uint8Array(message), isBinary);
      },
      close: (socket) => this.closed(socket),
    });
  }

  get socketCount(): number {
    return this.sockets.size;
  }

  listen(host: string, port: number): Promise<number> {
    return new Promise((resolve, reject) => {
      this.app.listen(host, port, EXCLUSIVE_PORT, (socket) => {
        if (socket === false) listenError(host, port).then(reject);
        else resolve(this.library.us_socket_local_port(socket));
      });
    });
  }

  close(): void {
    for (const socket of this.sockets) socket.end(CloseCode.GoingAway, 'the node is stopping');
    this.app.close();
  }

  private upgrade(response: UwsResponse, request: UwsRequest, context: unknown): void {
    const call = callOf(response, request);
    // The request is valid only during this callback.
    const key = request.getHeader('sec-websocket-key');
    const extensions = request.getHeader('sec-websocket-extensions');
    const offered = request.getHeader('sec-websocket-protocol').split(/\s*,\s*/);
    const protocol = offered.includes(WEBSOCKET_SUBPROTOCOL) ? WEBSOCKET_SUBPROTOCOL : '';
    this.handlers.onUpgrade(call, (listener) => {
      call.isOver = true;
      response.cork(() => {
        response.upgrade<SocketData>(
          { listener, handle: null },
          key,
          protocol,
          extensions,
          context,
        );
      });
    });
  }

  private open(socket: UwsSocket<SocketData>): void {
    const data = socket.getUserData();
    data.handle = new UwsSocketHandle(socket);
    this.sockets.add(data.handle);
    data.listener.onOpen(data.handle);
  }

  private closed(socket: UwsSocket<SocketData>): void {
    const { handle, listener } = socket.getUserData();
    if (handle === null) return;
    handle.isOpen = false;
    this.sockets.delete(handle);
    listener.onClose();
  }
}

/** The library does not say why it cannot listen, so the same address is tried with node:net. */
function listenError(host: string, port: number): Promise<Error> {
  const message = `listen EADDRINUSE: address already in use ${host}:${port}`;
  const inUse = Object.assign(new Error(message), { code: 'EADDRINUSE' });
  return new Promise((resolve) => {
    const server = createServer().once('error', resolve);
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(inUse)));
  });
}
