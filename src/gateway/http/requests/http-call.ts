/**
 * One HTTP request and its response, the same on every engine.
 *
 * A call is answered at most once, and nothing is written after the client has gone.
 * An exception inside `guard` ends this call only.
 */
import type { Credential } from '../../../replica/connections/identity.js';
import { HTTP_BODY_BYTES_MAX } from '../../limits.js';
import type { Sequenced } from '../api/responses.js';
import { HttpHeader } from '../api/route.js';
import type { RequestHead } from './request-head.js';

export type Headers = readonly (readonly [string, string])[];

/** A comment line, which readers of server-sent events ignore. */
export const SSE_COMMENT = ':\n\n';

/** The fields that a hop between shards adds to its operation, by their keys in the schema. */
export type Routing = {
  readonly checkedEpoch: number | null;
  readonly lockName: string | null;
  readonly partial: true | null;
};

export const NO_ROUTING: Routing = { checkedEpoch: null, lockName: null, partial: null };

/** What an engine does for one call. */
export interface ResponsePort {
  /** Delivers the request body. A chunk is valid until `onChunk` returns. */
  read(onChunk: (chunk: Buffer, isLast: boolean) => void): void;
  /** Sends a whole response. The answer to HEAD has the body's length, but not the body. */
  respond(status: number, headers: Headers, body: string | Uint8Array): void;
  /** Sends status 200 with a body of unknown length. Calls `onWritable` when the backlog drains. */
  beginStream(headers: Headers, onWritable: () => void): void;
  /** From now on, treats a half-close by the client as a disconnect. */
  closeOnHangUp(): void;
  /** Returns false when the client reads too slowly; `onWritable` follows later. */
  write(text: string): boolean;
  endStream(): void;
  /** Closes the connection without completing the response. */
  abort(): void;
  /** True for an item of a batch. */
  readonly isItem?: boolean;
  /** The request is passed to another shard. */
  onProxied?(): void;
  /** A move makes the request with this id ask a second shard, or pause. */
  onDetour?(key: string): void;
}

function ignore(): void {
  // Nothing waits for the caller yet.
}

function rethrow(error: unknown): void {
  throw error;
}

export class HttpCall {
  /** The response is complete, or the client has gone. */
  isOver = false;
  isGone = false;
  /** The request id that the node generated because the caller gave none; '' otherwise. */
  drawnKey = '';
  /** Set once the request is known to have a sequence. */
  sequenced: Sequenced | null = null;
  /** Called once when the connection ends before the response is complete. */
  onGone: () => void = ignore;
  /** Called with an exception inside `guard`. It may answer the call, or throw. */
  onError: (error: unknown) => void = rethrow;
  /** False once the answer can no longer wait for a check of the caller's credentials. */
  mayWait = true;
  /** Set for a JSON Web Token, so that its signature is checked only once. */
  credential: Credential | null = null;
  /** True for an EventSource on a route that streams. A temporary error must not end it. */
  isEventSource = false;
  /** Set for a hop, which this shard answers itself. */
  routing: Routing | null = null;
  /** The response's header Holdfast-Cluster, or '' for none. */
  clusters = '';
  private isStreaming = false;
  private heldBody: Promise<Buffer | null> | null = null;

  constructor(
    readonly head: RequestHead,
    readonly port: ResponsePort,
  ) {}

  /** Runs `work` and passes its exception to `onError`. */
  guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.onError(error);
    }
  }

  /** Reads the body now, for a readBody after this callback of the engine has returned. */
  holdBody(): void {
    this.heldBody ??= new Promise((resolve) =>
      this.readBody((body) => resolve(body && Buffer.from(body))),
    );
  }

  /**
   * Calls `then` with the body, or with null above HTTP_BODY_BYTES_MAX. It must respond to null.
   */
  readBody(then: (body: Buffer | null) => void): void {
    if (this.heldBody !== null) {
      void this.heldBody.then((body) => this.isOver || this.guard(() => then(body)));
      return;
    }
    if (this.head.contentLength > HTTP_BODY_BYTES_MAX) {
      then(null);
      return;
    }
    const chunks: Buffer[] = [];
    let bytes = 0;
    this.port.read((chunk, isLast) => {
      bytes += chunk.length;
      if (this.isOver) return;
      if (bytes > HTTP_BODY_BYTES_MAX) {
        this.guard(() => then(null));
        return;
      }
      if (chunk.length > 0) chunks.push(isLast ? chunk : Buffer.from(chunk));
      if (!isLast) return;
      const whole = chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks);
      this.guard(() => then(whole));
    });
  }

  /** Sends the whole response. If a stream has already begun, aborts it instead. */
  answer(status: number, headers: Headers, body: string | Uint8Array): void {
    if (this.isOver) return;
    if (this.isStreaming) {
      this.abort();
      return;
    }
    this.port.respond(status, this.withClusters(headers), body);
    this.isOver = true;
  }

  /** Closes the connection without completing the response. */
  abort(): void {
    if (this.isOver) return;
    this.port.abort();
    this.disconnected();
  }

  beginStream(headers: Headers, onWritable: () => void): void {
    if (this.isOver) return;
    this.isStreaming = true;
    this.port.beginStream(this.withClusters(headers), onWritable);
    this.port.closeOnHangUp();
  }

  /**
   * Starts a long wait. From now on a half-closed connection counts as a disconnect, since the two
   * cannot be distinguished.
   */
  beginWait(): void {
    if (!this.isOver) this.port.closeOnHangUp();
  }

  /** Writes a piece of a stream. Returns false when the client reads too slowly. */
  write(text: string): boolean {
    return this.isOver || this.port.write(text);
  }

  endStream(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.port.endStream();
  }

  /** The engine calls this when the connection ends. */
  disconnected(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.isGone = true;
    this.guard(this.onGone);
  }

  private withClusters(headers: Headers): Headers {
    return this.clusters === '' ? headers : [...headers, [HttpHeader.Cluster, this.clusters]];
  }
}
