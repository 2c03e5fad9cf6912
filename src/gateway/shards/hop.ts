/**
 * A hop is one attempt at one shard. The node that serves a hop never passes it on, so there are no
 * loops: only the node that the caller reached follows redirects.
 */
import { PassThrough, type Readable } from 'node:stream';
import type { Json } from '../../views/event-json.js';
import { HttpHeader } from '../http/api/route.js';
import type { NodeInfo } from '../http/requests/answer.js';
import { type Headers, HttpCall, type Routing } from '../http/requests/http-call.js';
import { parseJson } from '../http/requests/json-body.js';
import { RequestHead } from '../http/requests/request-head.js';

export interface Hop {
  readonly method: string;
  /** The path omits --http-prefix, because every node also answers without its own prefix. */
  readonly path: string;
  readonly query: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  readonly routing: Routing;
  /** The request may wait in a lock's queue for this long beyond its deadline. */
  readonly waitMs: number;
  readonly isStream: boolean;
}

export interface HopError {
  readonly code: string;
  readonly message: string;
  readonly outcome: string;
  readonly shard?: number;
  readonly owner_shard?: number;
  readonly epoch?: number;
  readonly checked_epoch?: number;
}

export interface HopReply {
  readonly status: number;
  readonly node: NodeInfo;
  /** Those of PASSED_HEADERS that it has. */
  readonly headers: Headers;
  /** The body. For a stream, it holds at least the first message. */
  readonly text: string;
  readonly error: HopError | null;
  /** The rest of a stream, paused. */
  readonly rest: Readable | null;
}

const PASSED_HEADERS: readonly string[] = ['retry-after', 'www-authenticate', HttpHeader.Sequences];
const HOP_PATH = /^\/hop\/([0-9a-f]{32})\/(\d{1,16})\/([01])\/([\w-]*)(\/v1\/.*)$/;
const FIRST_MESSAGE = /event: (\w+)\ndata: ([^\n]*)\n\n/;

/**
 * Returns the path of a hop. It names the cluster, so that no other cluster can run the request.
 */
export function hopTarget({ path, query, routing }: Hop, clusterId: string): string {
  const name = Buffer.from(routing.lockName ?? '').toString('base64url');
  const fields = `${routing.checkedEpoch ?? 0}/${routing.partial ? 1 : 0}/${name}`;
  return `/hop/${clusterId}/${fields}${path}${query && `?${query}`}`;
}

/** If the call is a hop to this cluster, sets its routing and returns its own path; else null. */
export function acceptHop(call: HttpCall, clusterId: string): string | null {
  const [, cluster, epoch, partial, name, path = ''] = HOP_PATH.exec(call.head.path) ?? [];
  if (cluster !== clusterId) return null;
  call.routing = {
    checkedEpoch: Number(epoch) || null,
    partial: partial === '1' || null,
    lockName: name ? Buffer.from(name, 'base64url').toString() : null,
  };
  return path;
}

function errorIn(text: string): HopError | null {
  try {
    return JSON.parse(text).error ?? null;
  } catch {
    return null;
  }
}

export function replyOf(status: number, headers: Headers, text: string): HopReply {
  const idIn = (name: string): number => Number(headers.find(([each]) => each === name)?.[1] ?? 0);
  return {
    status,
    node: {
      nodeId: idIn('holdfast-node'),
      leaderId: idIn('holdfast-leader'),
      term: idIn('holdfast-term') || undefined,
    },
    headers: headers.filter(([name]) => PASSED_HEADERS.includes(name)),
    text,
    error: status < 300 ? null : errorIn(text),
    rest: null,
  };
}

/** The first message of a stream. Its data is empty if that is no JSON object. */
export function firstMessageOf({ text }: HopReply): { event: string; data: Json } {
  const [, event = '', data = ''] = FIRST_MESSAGE.exec(text) ?? [];
  return { event, data: Object(parseJson(Buffer.from(data))) };
}

/**
 * Reads up to a stream's first message, which may be a redirect. Resolves with null if there is
 * none.
 */
export function streamReplyOf(headers: Headers, rest: Readable): Promise<HopReply | null> {
  return new Promise((resolve) => {
    let text = '';
    const onData = (chunk: string): void => {
      text += chunk;
      const [, event, data = ''] = FIRST_MESSAGE.exec(text) ?? [];
      if (event === undefined) return;
      rest.off('data', onData).pause();
      const isRedirect = event === 'error' && errorIn(data)?.code === 'WRONG_SHARD';
      resolve(isRedirect ? replyOf(421, headers, data) : { ...replyOf(200, headers, text), rest });
      if (isRedirect) rest.destroy();
    };
    rest.setEncoding('utf8').on('data', onData);
    rest.on('close', () => resolve(null));
  });
}

/**
 * Runs a hop on this node, with the caller's own credentials. Resolves with null if it gets no
 * reply.
 */
export function localHop(
  call: HttpCall,
  hop: Hop,
  serve: (inner: HttpCall) => void,
): Promise<HopReply | null> {
  const head = new RequestHead(hop.method, hop.path, hop.query, call.head.peer);
  for (const [name, value] of Object.entries(hop.headers)) head.addHeader(name, value);
  head.authorization = call.head.authorization;
  head.websocketProtocols = call.head.websocketProtocols;
  return new Promise((resolve) => {
    const stream = hop.isStream ? new PassThrough() : null;
    const abort = (): void => {
      stream?.destroy();
      resolve(null);
    };
    const inner = new HttpCall(head, {
      read: (onChunk) => onChunk(hop.body, true),
      respond: (status, headers, body) => resolve(replyOf(status, headers, String(body))),
      beginStream: (headers, onWritable) => {
        stream?.on('drain', onWritable).on('close', () => inner.disconnected());
        resolve(stream && streamReplyOf(headers, stream));
      },
      closeOnHangUp: () => hop.isStream || call.beginWait(),
      write: (text) => stream?.write(text) ?? true,
      endStream: () => stream?.end(),
      abort,
    });
    inner.routing = hop.routing;
    inner.credential = call.credential;
    call.onGone = () => {
      inner.disconnected();
      abort();
    };
    serve(inner);
  });
}
