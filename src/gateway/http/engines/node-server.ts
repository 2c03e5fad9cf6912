/**
 * The HTTP engine on node:http. simple-connection.ts has its fast path, which gets each
 * connection first, and node-websockets.ts its WebSockets.
 *
 * Node parses pipelined requests at once. They are passed on one after the other here, so that
 * each sees the effect of the one before it (RFC 9112 §9.3.2).
 */

import http, { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { Acceptor } from '../../../net/acceptor.js';
import type { ByteSocket } from '../../../net/byte-socket.js';
import { InputBudget } from '../../../net/input-budget.js';
import { HTTP_HEADER_BYTES_MAX, KEEPALIVE_MS, UNREAD_MS_MAX } from '../../../net/limits.js';
import { OPEN_POLICY } from '../../../net/port-policy.js';
import { originOf } from '../../../net/socket-origin.js';
import type { IoThreads } from '../../../net/threads/io-threads.js';
import { ErrorCode } from '../../../schema/errors.js';
import {
  HTTP_CONNECTIONS_MAX,
  HTTP_KEEP_ALIVE_MS,
  HTTP_PIPELINED_MAX,
  HTTP_RECEIVE_MS_MAX,
} from '../../limits.js';
import { errorBody } from '../requests/answer.js';
import { type Headers, HttpCall, type ResponsePort, SSE_COMMENT } from '../requests/http-call.js';
import { RequestHead } from '../requests/request-head.js';
import { withStatusHeader } from '../requests/status-headers.js';
import { ConnectionShares } from './connection-shares.js';
import type { HttpHandlers, HttpServer } from './engine.js';
import { Pipeline } from './node-pipeline.js';
import { NodeWebSockets } from './node-websockets.js';
import { EscapedConnection, type ParseError } from './raw-target.js';
import { refusalResponse } from './refusals.js';
import { NO_CONTENT, provesCaller } from './response-head.js';
import { SimpleConnection, type SimpleHost, STREAM_BACKLOG_BYTES } from './simple-connection.js';
import { acceptedSocketOf, SocketStream } from './socket-stream.js';

const SMALL_RESPONSE_BYTES = 2_048;
const SWEEP_MS = HTTP_RECEIVE_MS_MAX / 10;
const NO_BYTES = Buffer.alloc(0);
const STATUS_BY_PARSE_ERROR: Readonly<Record<string, number>> = {
  HPE_HEADER_OVERFLOW: 431,
  HPE_CHUNK_EXTENSIONS_OVERFLOW: 413,
  ERR_HTTP_REQUEST_TIMEOUT: 408,
};

/**
 * A request that counts as an upgrade only when it asks for a WebSocket. Others, such as the h2c
 * offer of curl and Java, are served as ordinary requests. Node 20 and 22 have no option for this.
 */
class Request extends IncomingMessage {
  declare offersUpgrade: boolean;

  get upgrade(): boolean {
    if (!this.offersUpgrade || this.method !== 'GET') return false;
    return this.headers.upgrade?.toLowerCase() === 'websocket';
  }

  set upgrade(value: boolean) {
    this.offersUpgrade = value;
  }
}

class NodeResponsePort implements ResponsePort {
  constructor(
    private readonly request: IncomingMessage,
    private readonly response: ServerResponse,
    private readonly host: SimpleHost,
    private readonly head: RequestHead,
  ) {}

  read(onChunk: (chunk: Buffer, isLast: boolean) => void): void {
    this.request.on('data', (chunk: Buffer) => onChunk(chunk, false));
    this.request.on('end', () => onChunk(NO_BYTES, true));
  }

  respond(status: number, headers: Headers, body: string | Uint8Array): void {
    const fields = fieldsOf(headers);
    if (status !== NO_CONTENT) fields.push('content-length', String(Buffer.byteLength(body)));
    const { request, response, head } = this;
    const { acceptor, shares } = this.host;
    acceptor.onWork();
    const { socket } = request;
    const accepted = acceptedSocketOf(socket);
    if (provesCaller(head.path, status, headers)) shares.prove(accepted, head.identity);
    response.writeHead(status, fields).end(body);
    // A TLS socket always completes a write later, so a small backlog says nothing.
    if (socket.writableLength <= (originOf(socket).isTls ? SMALL_RESPONSE_BYTES : 0)) return;
    const timer = setTimeout(() => acceptor.drop(accepted, 'timeout'), UNREAD_MS_MAX).unref();
    response.once('close', () => clearTimeout(timer));
  }

  beginStream(headers: Headers, onWritable: () => void): void {
    this.response.on('drain', onWritable);
    this.response.writeHead(200, fieldsOf(headers)).write(SSE_COMMENT);
  }

  closeOnHangUp(): void {
    const { response } = this;
    const { socket } = this.request;
    this.host.shares.prove(acceptedSocketOf(socket), this.head.identity);
    const close = (): void => void socket.destroy();
    if (socket.readableEnded) close();
    socket.once('end', close);
    response.once('close', () => socket.off('end', close));
  }

  write(text: string): boolean {
    return this.response.write(text) || this.response.writableLength < STREAM_BACKLOG_BYTES;
  }

  endStream(): void {
    this.response.end();
  }

  abort(): void {
    this.response.destroy();
  }
}

function fieldsOf(headers: Headers): string[] {
  const fields: string[] = [];
  for (const [name, value] of headers) fields.push(name, value);
  return fields;
}

function callOf(request: IncomingMessage, response: ServerResponse, host: SimpleHost): HttpCall {
  const { method = '', url = '', rawHeaders } = request;
  const queryAt = url.indexOf('?');
  const path = queryAt < 0 ? url : url.slice(0, queryAt);
  const query = queryAt < 0 ? '' : url.slice(queryAt + 1);
  const head = new RequestHead(method, path, query, originOf(request.socket));
  head.lacksPlace = !host.acceptor.hasPlaceFor(acceptedSocketOf(request.socket));
  for (let at = 0; at < rawHeaders.length; at += 2) {
    head.addHeader((rawHeaders[at] as string).toLowerCase(), rawHeaders[at + 1] as string);
  }
  return new HttpCall(head, new NodeResponsePort(request, response, host, head));
}

export class NodeServer implements HttpServer {
  private readonly server = http.createServer({
    IncomingMessage: Request,
    maxHeaderSize: HTTP_HEADER_BYTES_MAX,
    keepAliveTimeout: HTTP_KEEP_ALIVE_MS,
    headersTimeout: HTTP_RECEIVE_MS_MAX,
    requestTimeout: HTTP_RECEIVE_MS_MAX,
    connectionsCheckingInterval: SWEEP_MS,
    keepAlive: true,
    keepAliveInitialDelay: KEEPALIVE_MS,
    // Load balancers' health checks often send no Host header.
    requireHostHeader: false,
  });
  private readonly webSockets = new NodeWebSockets(new InputBudget(() => this.acceptor.onWork()));
  private readonly pipelines = new WeakMap<Duplex, Pipeline>();
  private readonly acceptor: Acceptor;
  private readonly host: SimpleHost;
  private readonly simple = new Set<SimpleConnection>();
  private readonly sweeper = setInterval(() => {
    for (const connection of this.simple) connection.sweep(SWEEP_MS);
  }, SWEEP_MS).unref();
  /** Gives a connection to the HTTP parser. */
  private readonly parse: (socket: Duplex) => void;

  constructor(
    private readonly handlers: HttpHandlers,
    policy = OPEN_POLICY,
    threads: IoThreads | null = null,
    connectionsMax = HTTP_CONNECTIONS_MAX,
  ) {
    const { server } = this;
    // The server still listens itself, because only then does it enforce its timeouts.
    const listeners = server.listeners('connection');
    this.parse = (socket) => {
      for (const listener of listeners) listener.call(server, socket);
    };
    this.acceptor = new Acceptor({
      port: 'http',
      policy,
      connectionsMax,
      screensPlainText: true,
      threads,
      serve: (socket) => new SimpleConnection(socket, this.host),
      farewell: refusalResponse,
      readsHead: true,
    });
    this.host = {
      shares: new ConnectionShares(this.acceptor),
      acceptor: this.acceptor,
      connections: this.simple,
      onCall: (call) => handlers.onCall(call),
      passOn: (socket, unread, hasEnded) => this.parseRest(socket, unread, hasEnded),
    };
    server.removeAllListeners('connection');
    server.on('connection', (socket) => this.acceptor.accept(socket));
    // Limit headers by size only. With a count limit, Node silently drops the excess.
    server.maxHeadersCount = 0;
    // Without this, Node drops the responses to a client that has only finished sending.
    Object.assign(server, { httpAllowHalfOpen: true });
    server.on('request', (request, response) => this.onRequest(request, response));
    server.on('upgrade', (request, socket, rest) => this.onUpgrade(request, socket, rest));
    server.on('clientError', (error, socket) => this.onClientError(error, socket));
  }

  get socketCount(): number {
    return this.webSockets.count;
  }

  listen(host: string, port: number): Promise<number> {
    const { server } = this;
    return new Promise((resolve, reject) => {
      // The listener stays registered, so that a failed accept (EMFILE) does not end the process.
      server.on('error', reject);
      server.listen({ host, port, exclusive: true }, () => {
        resolve((server.address() as AddressInfo).port);
      });
    });
  }

  close(): void {
    this.webSockets.close();
    this.server.close();
    this.acceptor.close();
    this.server.closeAllConnections();
    clearInterval(this.sweeper);
    for (const connection of this.simple) connection.abort();
  }

  private parseRest(socket: ByteSocket, unread: Buffer, hasEnded: boolean): void {
    // Node's parser reads its own sockets fastest without a stream in between.
    if (socket instanceof Duplex && !hasEnded && socket.readableLength === 0) {
      socket.unshift(unread);
      this.parse(socket);
      socket.resume();
    } else this.parseStream(new SocketStream(socket, unread, hasEnded));
  }

  private parseStream(stream: SocketStream): void {
    stream.on('unread', () => this.acceptor.drop(acceptedSocketOf(stream), 'timeout'));
    this.parse(stream);
  }

  private pipelineOf(socket: Duplex): Pipeline {
    let pipeline = this.pipelines.get(socket);
    if (pipeline === undefined) {
      pipeline = new Pipeline(socket);
      this.pipelines.set(socket, pipeline);
    }
    return pipeline;
  }

  private onRequest(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    const pipeline = this.pipelineOf(socket);
    if (pipeline.isEnded) return; // the rest of a request that was refused for coming too slowly
    const call = callOf(request, response, this.host);
    if (socket instanceof EscapedConnection) response.shouldKeepAlive = false;
    pipeline.add({ request, response, call });
    if (pipeline.length > HTTP_PIPELINED_MAX) {
      // Queued responses also make Node stop reading the connection, which bounds the memory.
      const message = `at most ${HTTP_PIPELINED_MAX} requests may be pipelined on a connection`;
      const body = JSON.stringify(errorBody(ErrorCode.Overloaded, message, {}));
      const type = ['content-type', 'application/json'] as const;
      call.answer(429, withStatusHeader(429, [type]), body);
    } else if (response.socket !== null) {
      this.handlers.onCall(call);
    } else {
      // Node gives a response the socket when the response before it is complete.
      const start = (): void => {
        if (socket.writable && !call.isOver) this.handlers.onCall(call);
      };
      response.once('socket', () => process.nextTick(start));
    }
  }

  private onUpgrade(request: IncomingMessage, socket: Duplex, rest: Buffer): void {
    socket.on('error', () => socket.destroy());
    this.pipelineOf(socket).endWith(() => {
      if (this.server.listening) this.upgrade(request, socket, rest);
      else socket.destroy();
    });
  }

  private upgrade(request: IncomingMessage, socket: Duplex, rest: Buffer): void {
    // The response is used only to reject the upgrade.
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    response.assignSocket(socket as Socket);
    response.on('finish', () => socket.end(() => socket.destroy()));
    const call = callOf(request, response, this.host);
    this.handlers.onUpgrade(call, (listener) => {
      call.isOver = true;
      this.host.shares.prove(acceptedSocketOf(socket), call.head.identity);
      response.detachSocket(socket as Socket);
      this.webSockets.accept(request, socket, rest, listener);
    });
  }

  private onClientError(error: ParseError, socket: Duplex): void {
    const pipeline = this.pipelineOf(socket);
    // A parser that has failed reports every further chunk too.
    if (pipeline.isEnded) return;
    if (!socket.writable) {
      socket.destroy();
      return;
    }
    const escaped = pipeline.length === 0 ? EscapedConnection.replace(socket, error) : null;
    if (escaped === null) {
      this.acceptor.count(
        acceptedSocketOf(socket),
        error.code === 'ERR_HTTP_REQUEST_TIMEOUT' ? 'timeout' : 'malformed',
      );
      pipeline.refuse(STATUS_BY_PARSE_ERROR[error.code ?? ''] ?? 400);
      return;
    }
    pipeline.endWith(() => this.parseStream(escaped));
  }
}
