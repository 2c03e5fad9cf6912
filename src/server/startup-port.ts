/**
 * Serves the HTTP port while a node starts or waits for its cluster: /livez is 200, and other
 * requests 503. The gateway then takes over the same listener, so that no probe is ever refused.
 */

import type { HttpEngine, HttpHandlers, HttpServer } from '../gateway/http/engines/engine.js';
import { answerError, answerJson } from '../gateway/http/requests/answer.js';
import { isEventSource } from '../gateway/http/requests/event-source.js';
import type { HttpCall } from '../gateway/http/requests/http-call.js';
import { AGE_MS_UNKNOWN } from '../limits.js';
import { ErrorCode } from '../schema/errors.js';
import type { Endpoint } from '../wire/client/transport.js';
import type { ServeOptions } from './serve-options.js';

export class StartupPort {
  /** For the gateway. Its server's `listen` takes the port over. */
  readonly engine: HttpEngine;
  private readonly server: HttpServer;
  private handlers: HttpHandlers = {
    onCall: (call) => this.answer(call),
    onUpgrade: (call) => this.answer(call),
  };
  private reason = 'the node is opening its log';
  private port: number | null = null;
  private isClosed = false;

  constructor(
    engine: HttpEngine,
    private readonly address: Endpoint,
    private readonly options: Pick<ServeOptions, 'nodeId' | 'httpPrefix'>,
  ) {
    const server = engine.createServer({
      onCall: (call) => this.handlers.onCall(call),
      onUpgrade: (call, accept) => this.handlers.onUpgrade(call, accept),
    });
    this.server = server;
    const createServer = (handlers: HttpHandlers): HttpServer => ({
      get socketCount(): number {
        return server.socketCount;
      },
      listen: () => {
        this.handlers = handlers;
        return this.listen();
      },
      close: () => this.close(),
    });
    this.engine = { ...engine, createServer };
  }

  /** Opens the port unless it is open. Rejects with the system's code, and may be called again. */
  async listen(): Promise<number> {
    this.port ??= await this.server.listen(this.address.host, this.address.port);
    return this.port;
  }

  /** Sets what /readyz reports. */
  setReason(reason: string): void {
    this.reason = reason;
  }

  close(): void {
    if (!this.isClosed) this.server.close();
    this.isClosed = true;
  }

  private answer(call: HttpCall): void {
    const { nodeId: node, httpPrefix } = this.options;
    const { path } = call.head;
    const info = { nodeId: node, leaderId: 0 };
    if (path === '/livez' || path === `${httpPrefix}/livez`) {
      answerJson(call, info, 200, { live: true, node });
    } else if (path === '/readyz' || path === `${httpPrefix}/readyz`) {
      const { reason } = this;
      const state = { role: 'follower', leader_id: 0, age_ms: AGE_MS_UNKNOWN };
      answerJson(call, info, 503, { ready: false, node, ...state, reason });
    } else if (isEventSource(call.head)) {
      // An EventSource retries after a closed connection, but gives up for good at an error status.
      // A closed connection also makes a load balancer try a node that is not starting.
      call.abort();
    } else {
      answerError(call, info, ErrorCode.NoQuorum, 'this node is not serving yet; /readyz says why');
    }
  }
}
