/**
 * Sends one request to the write proxy's upstream, without retries or redirects. It distinguishes
 * "never reached" from "not answered", because only the latter quarantines the lock.
 */
import { type IncomingHttpHeaders, type IncomingMessage, request } from 'node:http';
import { Agent as SecureAgent, request as secureRequest } from 'node:https';
import { badRequest } from '../../client/errors.js';
import { wrongArgument } from '../arguments.js';
import { STATUS_LEAST } from './final-statuses.js';

export interface UpstreamAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Null when it was larger than BODY_BYTES_MAX. */
  readonly body: Uint8Array | null;
}

/** Why the upstream gave no response. */
export type Silence = 'unreachable' | 'timeout' | 'broken';

export class UpstreamError extends Error {
  override readonly name = 'UpstreamError';

  constructor(
    readonly reason: Silence,
    message: string,
  ) {
    super(message);
  }
}

export const BODY_BYTES_MAX = 8 * 1024 * 1024;
/** Hop-by-hop headers (RFC 9110 §7.6.1), and those that the proxy sets itself. */
const HOP_HEADERS = [
  'connection',
  'keep-alive',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
  'expect',
  'content-length',
];
/** Origin-form (RFC 9112 §3.2.1) in printable ASCII. Any other form could name another server. */
const ORIGIN_FORM = /^\/(?!\/)[!-~]*$/;
/** Not valid in a target. Some servers read a backslash as a slash, and others cut at the hash. */
const NOT_IN_TARGETS = /[\\#]/;
/** Matches a Location that browsers read as naming a server. */
const ABSOLUTE = /^([a-z][a-z0-9+.-]*:|[/\\]{2})/i;
const READS = new Set(['GET', 'HEAD', 'OPTIONS']);
/** With one of these headers, some services treat a read as a write. */
const OVERRIDES = ['x-http-method-override', 'x-http-method', 'x-method-override'];
const NOT_MODIFIED = 304;
/** Without keep-alive, so that no lingering connection can deliver a write late. */
const SECURE_AGENT = new SecureAgent({ keepAlive: false });

function withoutHops(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const kept = { ...headers };
  const named = String(headers.connection ?? '')
    .toLowerCase()
    .split(',')
    .map((name) => name.trim());
  for (const name of [...HOP_HEADERS, ...named]) delete kept[name];
  return kept;
}

/** Throws BAD_REQUEST `upstream` unless the text is an http(s) origin without a path. */
export function parseUpstream(text: string): URL {
  const url = typeof text === 'string' && URL.canParse(text) ? new URL(text) : null;
  const isWeb = url?.protocol === 'http:' || url?.protocol === 'https:';
  if (url !== null && isWeb && url.pathname === '/' && url.search + url.hash === '') return url;
  throw wrongArgument('upstream', text, 'http://HOST:PORT without a path');
}

/**
 * Returns the request's path and query unchanged. Throws BAD_REQUEST `target` for every other form:
 * `http://other/x`, `//other/x` and `/\\other/x` name a server, and the proxy has only one.
 */
export function checkTarget(target: string): string {
  if (ORIGIN_FORM.test(target) && !NOT_IN_TARGETS.test(target)) return target;
  const wanted = 'a path that begins with one slash, without backslash or hash';
  throw badRequest('target', `the request target is ${JSON.stringify(target)}, wanted ${wanted}`);
}

/**
 * Rewrites a redirect to the upstream as a path, so that the client follows it through the proxy.
 */
function localLocation(location: string, target: string, upstream: URL): string {
  const base = upstream.origin + target;
  if (!ABSOLUTE.test(location) || !URL.canParse(location, base)) return location;
  const { origin, pathname, search, hash } = new URL(location, base);
  if (origin !== upstream.origin) return location;
  // A path that begins with two slashes would be read as naming a server.
  return `${pathname.startsWith('//') ? '/.' : ''}${pathname}${search}${hash}`;
}

/**
 * The whole body, or null if it exceeds BODY_BYTES_MAX.
 *
 * @param drains read a larger body to its end, without keeping it.
 */
export async function readBody(
  message: IncomingMessage,
  drains = false,
): Promise<Uint8Array | null> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of message as AsyncIterable<Uint8Array>) {
    bytes += chunk.length;
    if (bytes <= BODY_BYTES_MAX) chunks.push(chunk);
    else if (!drains) return null;
  }
  return bytes <= BODY_BYTES_MAX ? Buffer.concat(chunks) : null;
}

/** True for a request that changes nothing, and so needs no token. */
export function isRead({ method = '', headers }: IncomingMessage): boolean {
  return READS.has(method) && OVERRIDES.every((name) => headers[name] === undefined);
}

/**
 * Forwards the request and resolves with the whole response. Rejects with UpstreamError:
 * `unreachable` if no connection was established, so nothing was sent; else `timeout` or `broken`.
 *
 * @param from a request whose target has passed checkTarget.
 * @param ended aborts the request, with the reason `broken` or `unreachable`.
 */
export function forward(
  upstream: URL,
  from: IncomingMessage,
  body: Uint8Array,
  msMax: number,
  ended: AbortSignal,
): Promise<UpstreamAnswer> {
  const target = checkTarget(from.url ?? '');
  const sent = { ...withoutHops(from.headers), host: upstream.host, 'content-length': body.length };
  const isSecure = upstream.protocol === 'https:';
  const send = isSecure ? secureRequest : request;
  // Use a new connection, so that we can tell whether the upstream was reached.
  const agent = isSecure ? SECURE_AGENT : false;
  const options = { path: target, method: from.method ?? 'GET', headers: sent, agent };
  return new Promise((resolve, reject) => {
    let isConnected = false;
    // The options override the URL's path and headers, but not its host and port.
    const call = send(upstream, { ...options, insecureHTTPParser: false, signal: ended });
    const timer = setTimeout(() => {
      const reason = isConnected ? 'timeout' : 'unreachable';
      call.destroy(new UpstreamError(reason, `upstream did not answer within ${msMax} ms`));
    }, msMax);
    const lose = (error: Error): void => {
      clearTimeout(timer);
      const reason = isConnected ? 'broken' : 'unreachable';
      const isTimeout = error instanceof UpstreamError;
      reject(isTimeout ? error : new UpstreamError(reason, `upstream: ${error.message}`));
    };
    call.once('socket', (socket) => {
      socket.once(isSecure ? 'secureConnect' : 'connect', () => {
        isConnected = true;
      });
    });
    call.on('error', lose);
    call.once('response', (message) => {
      message.once('error', lose);
      // A write is complete only when its whole response has arrived.
      readBody(message, !isRead(from)).then((whole) => {
        clearTimeout(timer);
        const status = message.statusCode ?? 0;
        if (status < STATUS_LEAST)
          return lose(new Error(`status ${status} is not a final response`));
        const headers = withoutHops(message.headers);
        // These responses have no body from which to recompute the length.
        const isBodiless = from.method === 'HEAD' || status === NOT_MODIFIED;
        const length = message.headers['content-length'];
        if (isBodiless && length !== undefined) headers['content-length'] = length;
        const { location } = headers;
        if (location !== undefined) headers.location = localLocation(location, target, upstream);
        resolve({ status, headers, body: whole });
      }, lose);
    });
    // After an unrequested protocol upgrade, Node would close the connection without an error.
    call.once('upgrade', (_message, socket) => {
      socket.destroy();
      lose(new Error('it changed the protocol'));
    });
    call.end(body);
  });
}
