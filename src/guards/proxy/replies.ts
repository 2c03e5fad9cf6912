/** What the write proxy answers: the upstream's response, or an error of its own as JSON. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { HoldfastError } from '../../client/errors.js';
import { PROXY_REQUESTS_MAX } from '../limits.js';
import type { StaleTokenError } from '../stale-token.js';
import type { Quarantine } from './flight-log.js';
import { BODY_BYTES_MAX, type UpstreamAnswer, UpstreamError } from './upstream.js';

/** An error response. */
interface ProxyErrorReply {
  readonly status: number;
  readonly code: string;
  readonly message: string;
  readonly retryable: boolean;
  readonly outcome: 'none' | 'applied' | 'unknown';
  readonly details?: Readonly<Record<string, unknown>>;
}

export const TOO_LARGE: ProxyErrorReply = {
  status: 413,
  code: 'TOO_LARGE',
  message: 'send a smaller body: this one is larger than the proxy holds',
  retryable: false,
  outcome: 'none',
};
export const OVERLOADED: ProxyErrorReply = {
  status: 503,
  code: 'OVERLOADED',
  message: 'try later: too many requests wait for this lock',
  retryable: true,
  outcome: 'none',
};
export const FULL: ProxyErrorReply = {
  ...OVERLOADED,
  message: `try later: the proxy holds ${PROXY_REQUESTS_MAX} requests already`,
};
export const UNREACHABLE: ProxyErrorReply = {
  status: 502,
  code: 'UPSTREAM_UNREACHABLE',
  message: '',
  retryable: true,
  outcome: 'none',
};

export function refusalOfStale({ code, message, seen, offered }: StaleTokenError): ProxyErrorReply {
  const details = { seen, offered };
  return { status: 410, code, message, retryable: false, outcome: 'none', details };
}

/** How to end a quarantine, and how to prevent the next one if a status has caused it. */
function adviceFor(status: number | undefined): string {
  const lift = 'once that write can no longer take effect, run holdfast guard lift --marks FILE';
  if (status === undefined) return `${lift} with the lock's name`;
  return (
    `${lift} with the lock's name, or with --status ${status} for all such locks; if no write ` +
    `can take effect after a ${status}, start the proxy with --final-statuses ${status} ` +
    '(in a program: finalStatuses)'
  );
}

/** The reply to a write that causes a quarantine. `status` is the upstream's, if it answered. */
export function unknownOutcome(lock: string, why: string, status?: number): ProxyErrorReply {
  return {
    status: 504,
    code: 'UNKNOWN_OUTCOME',
    message: `${why}; lock ${lock} is in quarantine; ${adviceFor(status)}`,
    retryable: false,
    outcome: 'unknown',
    details: { upstream_status: status },
  };
}

export function refusalOfQuarantine(quarantine: Quarantine): ProxyErrorReply {
  const { lock, token, what, reason, status } = quarantine;
  const summary = `lock ${lock} is in quarantine: ${what} under token ${token} got no final answer`;
  return {
    status: 503,
    code: 'QUARANTINED',
    message: `${summary} (${reason || 'under way'}); ${adviceFor(status)}`,
    retryable: false,
    outcome: 'none',
    details: { token, what, reason, upstream_status: status },
  };
}

/** @param outcome the outcome to report if the response is too large to forward. */
export function pass(
  response: ServerResponse,
  reply: UpstreamAnswer,
  outcome: ProxyErrorReply['outcome'],
): void {
  const { status, headers, body } = reply;
  if (body === null) {
    const message = `the upstream answered ${status} with more than ${BODY_BYTES_MAX} bytes`;
    const details = { upstream_status: status };
    answer(response, { ...TOO_LARGE, status: 502, message, outcome, details });
    return;
  }
  response.writeHead(status, headers);
  response.end(body);
}

function textOf({ status: _, details, ...error }: ProxyErrorReply): string {
  return JSON.stringify({ error: { ...error, ...details } });
}

export function answer(response: ServerResponse, refusal: ProxyErrorReply): void {
  const { status } = refusal;
  const headers: Record<string, string> = { 'content-type': 'application/json' };
  if (status === 503 && refusal.retryable) headers['retry-after'] = '1';
  response.writeHead(status, headers);
  response.end(textOf(refusal));
}

/** A CONNECT request has only a socket, and no response object. */
export function refuseTunnel({ url }: IncomingMessage, socket: Duplex): void {
  const message = `the request target is ${JSON.stringify(url)}: this proxy opens no tunnels`;
  const refusal = { status: 400, code: 'BAD_REQUEST', message, retryable: false } as const;
  const text = textOf({ ...refusal, outcome: 'none' });
  const head = [
    'HTTP/1.1 400 Bad Request',
    'content-type: application/json',
    `content-length: ${Buffer.byteLength(text)}`,
    'connection: close',
  ];
  socket.on('error', () => undefined); // the client has disconnected
  socket.end(`${head.join('\r\n')}\r\n\r\n${text}`);
}

/** Responds to an exception: with its own code if it has one, else with 500 FAULT. */
export function fail(
  response: ServerResponse,
  error: unknown,
  outcome: ProxyErrorReply['outcome'] = 'none',
): void {
  if (response.headersSent || response.destroyed) {
    response.destroy();
    return;
  }
  if (error instanceof UpstreamError) {
    answer(response, { ...UNREACHABLE, message: error.message });
    return;
  }
  const isTyped = error instanceof HoldfastError;
  const message = error instanceof Error ? error.message : String(error);
  const code = isTyped ? error.code : 'FAULT';
  const typedStatus = code === 'CONFLICT' ? 409 : 400;
  const status = isTyped ? typedStatus : 500;
  answer(response, { status, code, message, retryable: false, outcome });
}
