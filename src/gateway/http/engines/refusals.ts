/** The HTTP answers to callers that are refused before any route: plain text, and connections. */
import { STATUS_CODES } from 'node:http';
import type { ToldRefusal } from '../../../net/acceptor.js';
import type { PortPolicy } from '../../../net/port-policy.js';
import type { IoThreads } from '../../../net/threads/io-threads.js';
import { ErrorCode, errorRow } from '../../../schema/errors.js';
import { errorBody } from '../answer.js';
import { isEventSource, isTemporary, retryStream } from '../event-source.js';
import type { Headers, HttpCall } from '../http-call.js';
import type { HttpEngine } from './engine.js';

const ERRORS: Readonly<Record<ToldRefusal, readonly [number, string]>> = {
  full: [ErrorCode.Overloaded, 'this node has too many connections'],
  address_limit: [ErrorCode.Overloaded, 'this address has too many connections to the node'],
  plain_text: [ErrorCode.Forbidden, 'this node accepts only TLS: use https:// or wss://'],
  certificate: [
    ErrorCode.Unauthenticated,
    'the client certificate was not accepted; the log of the node says why',
  ],
};
const CLOSE = ['connection', 'close'] as const;
const API_REQUEST = /^(\w+) \S*\/v1\//;
const ACCEPT = /\r\naccept:([^\r]*)/i;
const PROBES = ['/livez', '/readyz'];

interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: string;
}

function answerOf(refusal: ToldRefusal, wantsEvents = false): Answer {
  const [code, message] = ERRORS[refusal];
  const { status } = errorRow(code);
  const error = errorBody(code, message, {});
  if (wantsEvents && isTemporary(status)) return { status: 200, ...retryStream(error) };
  return { status, headers: [['content-type', 'application/json']], body: JSON.stringify(error) };
}

/** A whole response, for a connection that never reaches the parser. `head` is what it has sent. */
export function refusalResponse(refusal: ToldRefusal, head = ''): string {
  const method = API_REQUEST.exec(head)?.[1] ?? '';
  const accept = ACCEPT.exec(head)?.[1] ?? '';
  const { status, body, ...answer } = answerOf(refusal, isEventSource({ method, accept }));
  const headers = [...answer.headers, CLOSE, ['content-length', Buffer.byteLength(body)]];
  const lines = headers.map(([name, value]) => `${name}: ${value}\r\n`).join('');
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines}\r\n${body}`;
}

/**
 * `engine` under `policy`. While TLS is required, only the probes answer in plain text.
 *
 * @param prefix the value of --http-prefix
 */
export function withPolicy(
  engine: HttpEngine,
  policy: PortPolicy,
  prefix: string,
  threads: IoThreads | null = null,
): HttpEngine {
  const probes = new Set(PROBES.flatMap((path) => [path, prefix + path]));
  const isRefused = (call: HttpCall): boolean => {
    const { peer, path } = call.head;
    if (!policy.isTlsRequired || peer.isTls || probes.has(path)) return false;
    policy.onRefused('http', 'plain_text', peer.address);
    const { status, headers, body } = answerOf('plain_text');
    call.answer(status, [...headers, CLOSE], body);
    return true;
  };
  return {
    ...engine,
    createServer: (handlers) =>
      engine.createServer(
        {
          onCall: (call) => (isRefused(call) ? undefined : handlers.onCall(call)),
          onUpgrade: (call) => (isRefused(call) ? null : handlers.onUpgrade(call)),
        },
        policy,
        threads,
      ),
  };
}
