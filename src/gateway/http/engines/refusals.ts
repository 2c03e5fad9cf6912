/** The HTTP answers to callers that are refused before any route: plain text, and connections. */
import { STATUS_CODES } from 'node:http';
import type { ToldRefusal } from '../../../net/acceptor.js';
import type { PortPolicy } from '../../../net/port-policy.js';
import { ErrorCode, errorRow } from '../../../schema/errors.js';
import { errorBody } from '../answer.js';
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
const HEADERS: Headers = [
  ['content-type', 'application/json'],
  ['connection', 'close'],
];
const PROBES = ['/livez', '/readyz'];

function answerOf(refusal: ToldRefusal): { readonly status: number; readonly body: string } {
  const [code, message] = ERRORS[refusal];
  return { status: errorRow(code).status, body: JSON.stringify(errorBody(code, message, {})) };
}

/** A whole response, for a connection that is closed without reading a request. */
export function refusalResponse(refusal: ToldRefusal): string {
  const { status, body } = answerOf(refusal);
  const headers = [...HEADERS, ['content-length', Buffer.byteLength(body)]];
  const lines = headers.map(([name, value]) => `${name}: ${value}\r\n`).join('');
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines}\r\n${body}`;
}

/**
 * `engine` under `policy`. While TLS is required, only the probes answer in plain text.
 *
 * @param prefix the value of --http-prefix
 */
export function withPolicy(engine: HttpEngine, policy: PortPolicy, prefix: string): HttpEngine {
  const probes = new Set(PROBES.flatMap((path) => [path, prefix + path]));
  const isRefused = (call: HttpCall): boolean => {
    const { peer, path } = call.head;
    if (!policy.isTlsRequired || peer.isTls || probes.has(path)) return false;
    policy.onRefused('http', 'plain_text', peer.address);
    const { status, body } = answerOf('plain_text');
    call.answer(status, HEADERS, body);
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
      ),
  };
}
