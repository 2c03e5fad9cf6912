/**
 * The requests of one node:http connection whose responses are not complete yet.
 *
 * A malformed request or a WebSocket handshake may follow them. It waits for their responses,
 * because those requests may have taken effect.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { HttpCall } from '../requests/http-call.js';
import { closingResponse } from './response-head.js';

interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly call: HttpCall;
}

export class Pipeline {
  /** Responses that are not complete. */
  length = 0;
  /** True once no further request is taken from this connection. */
  isEnded = false;
  private newest: Exchange | null = null;
  private onEmpty: () => void = () => undefined;

  constructor(private readonly socket: Duplex) {}

  add(exchange: Exchange): void {
    this.length += 1;
    this.newest = exchange;
    exchange.response.on('close', () => {
      this.length -= 1;
      exchange.call.disconnected();
      if (this.length === 0) this.onEmpty();
    });
  }

  /** Runs `last` when every response is complete, unless the connection has closed by then. */
  endWith(last: () => void): void {
    this.isEnded = true;
    this.onEmpty = () => {
      if (this.socket.writable) last();
      else this.socket.end(() => this.socket.destroy());
    };
    if (this.length === 0) this.onEmpty();
  }

  /** Answers the request that could not be parsed or did not arrive in time, and closes. */
  refuse(status: number): void {
    const { newest, socket } = this;
    const close = (text: string): void => void socket.end(text, () => socket.destroy());
    if (newest === null || newest.request.complete) {
      this.endWith(() => close(closingResponse(status)));
      return;
    }
    // The fault is in the body of the newest request, which has a response of its own.
    newest.response.shouldKeepAlive = false;
    newest.call.answer(status, [], '');
    this.endWith(() => close(''));
  }
}
