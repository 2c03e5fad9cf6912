/** The HTTP answers to callers that are refused before any route: plain text, and connections. */

import { STATUS_CODES } from 'node:http';
import type { ToldDropReason } from '../../../net/acceptor.js';
import type { PortPolicy } from '../../../net/port-policy.js';
import type { IoThreads } from '../../../net/threads/io-threads.js';
import { CERTIFICATE_REFUSED } from '../../../replica/base/origin.js';
import { ErrorCode, errorRow } from '../../../schema/errors.js';
import { ErrorReason } from '../../../schema/reasons.js';
import { errorBody } from '../requests/answer.js';
import { isEventSource, isTemporary, retryStream } from '../requests/event-source.js';
import type { Headers, HttpCall } from '../requests/http-call.js';
import { tokenOf } from '../requests/request-head.js';
import { withStatusHeader } from '../requests/status-headers.js';
import type { HttpEngine } from './engine.js';

type HttpRefusal = ToldDropReason | 'certificate';

const ERRORS: Readonly<Record<HttpRefusal, readonly [number, string, ErrorReason?]>> = {
  full: [ErrorCode.Overloaded, 'this node has too many connections'],
  address_limit: [ErrorCode.Overloaded, 'this address has too many connections to the node'],
  plain_text: [
    ErrorCode.Forbidden,
    'this node accepts only TLS: use https:// or wss://',
    ErrorReason.TlsRequired,
  ],
  certificate: [ErrorCode.Unauthenticated, CERTIFICATE_REFUSED],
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

function answerOf(refusal: HttpRefusal, wantsEvents = false): Answer {
  const [code, message, reason] = ERRORS[refusal];
  const { status } = errorRow(code);
  const detail = code === ErrorCode.Overloaded ? { field: 'connections' } : {};
  const error = errorBody(code, message, reason ? { reason } : detail);
  if (wantsEvents && isTemporary(status)) return { status: 200, ...retryStream(error) };
  const headers = withStatusHeader(status, [['content-type', 'application/json']]);
  return { status, headers, body: JSON.stringify(error) };
}

/** A whole response, for a connection that never reaches the parser. `head` is what it has sent. */
export function refusalResponse(refusal: ToldDropReason, head = ''): string {
  const method = API_REQUEST.exec(head)?.[1] ?? '';
  const accept = ACCEPT.exec(head)?.[1] ?? '';
  const { status, body, ...answer } = answerOf(refusal, isEventSource({ method, accept }));
  const headers = [...answer.headers, CLOSE, ['content-length', Buffer.byteLength(body)]];
  const lines = headers.map(([name, value]) => `${name}: ${value}\r\n`).join('');
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines}\r\n${body}`;
}

/**
 * `engine` under `policy`. While TLS is required, only the probes answer in plain text. A caller
 * whose certificate was not accepted needs a token.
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
    const isPlain = policy.isTlsRequired && !peer.isTls && !probes.has(path);
    const lacksToken = peer.certificateFault !== undefined && tokenOf(call.head) === null;
    if (!isPlain && !lacksToken) return false;
    const refusal = isPlain ? 'plain_text' : 'certificate';
    policy.onRefused('http', refusal, peer.address, peer.certificateFault);
    const { status, headers, body } = answerOf(refusal);
    call.answer(status, [...headers, CLOSE], body);
    return true;
  };
  return {
    ...engine,
    createServer: (handlers) =>
      engine.createServer(
        {
          onCall: (call) => (isRefused(call) ? undefined : handlers.onCall(call)),
          onUpgrade: (call, accept) => isRefused(call) || handlers.onUpgrade(call, accept),
        },
        policy,
        threads,
      ),
  };
}
