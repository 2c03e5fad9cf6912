/** Formats stream messages as server-sent events or as WebSocket JSON. */
import { WATCH_OUT_BYTES_MAX } from '../../../replica/limits.js';
import type { Json } from '../../../views/event-json.js';
import { CloseCode, type SocketHandle } from '../engines/engine.js';
import type { HttpCall } from '../requests/http-call.js';
import type { EventSink } from './event-stream.js';

/** Server-sent events; the id is what a browser sends back as Last-Event-ID. */
export class SseSink implements EventSink {
  isBlocked = false;

  constructor(private readonly call: HttpCall) {}

  send(event: string, revision: number, data: Json): void {
    // Snapshot messages carry no id: a client that resumed from one would miss the rest.
    const id = revision > 0 && event !== 'snapshot' ? `id: ${revision}\n` : '';
    const text = `${id}event: ${event}\ndata: ${JSON.stringify(data)}\n\n`;
    if (!this.call.write(text)) this.isBlocked = true;
  }

  end(): void {
    this.call.endStream();
  }

  fail(error: unknown): void {
    this.call.onError(error);
  }
}

/** Sends one `{"event","revision","data"}` object per WebSocket message. */
export class SocketSink implements EventSink {
  constructor(
    private readonly socket: SocketHandle,
    private readonly onError: (error: unknown) => void,
  ) {}

  get isBlocked(): boolean {
    return this.socket.backlogBytes > WATCH_OUT_BYTES_MAX;
  }

  send(event: string, revision: number, data: Json): void {
    this.socket.send(JSON.stringify({ event, revision, data }));
  }

  end(): void {
    this.socket.end(CloseCode.Normal, 'the watch has ended');
  }

  fail(error: unknown): void {
    this.onError(error);
    this.socket.end(CloseCode.InternalError, 'the node failed to serve this watch');
  }
}
