/** Sends one JSON request to a node's HTTP port, with a command's credentials. */

import { once } from 'node:events';
import type { request as httpRequest, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { checkCredentials } from '../../client/connection/credentials.js';
import { MIB } from '../../collections/units.js';
import { type DialOptions, dialSocket, isLoopback } from '../../net/dial.js';
import { withDnsFault } from '../../net/name-lookup.js';
import { readStart } from '../../net/read-start.js';
import { adviceFor, TlsFault, tlsFaultOf } from '../../wire/client/tls-faults.js';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import type { CommandCredentials } from './credentials.js';

export interface HttpOptions {
  readonly timeoutMs: number;
  readonly credentials?: CommandCredentials | undefined;
}

/** A read that one address of a host name has not answered after this also goes to the next. */
const NEXT_ADDRESS_MS = 250;
const ANSWER_MIB_MAX = 32;

function connect(endpoint: Endpoint, options: DialOptions): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = dialSocket(endpoint, () => resolve(socket), options);
    socket.on('error', (error) => {
      const fault = tlsFaultOf(error);
      reject(fault === undefined ? error : new Error(`${fault}. ${adviceFor(fault)}`));
    });
  });
}

async function json(response: IncomingMessage): Promise<unknown> {
  const { text, isWhole } = await readStart(response, ANSWER_MIB_MAX * MIB);
  if (!isWhole) throw new Error(`its answer is longer than ${ANSWER_MIB_MAX} MiB`);
  return JSON.parse(text);
}

async function refusalOf(response: IncomingMessage): Promise<Error> {
  const body = (await json(response).catch(() => null)) as { error?: { message?: unknown } } | null;
  const message = body?.error?.message;
  const why = typeof message === 'string' ? `: ${message}` : '';
  return new Error(`it answers ${response.statusCode}${why}`);
}

/** GET, or POST if there is a body. Rejects with the reason unless the status is 200. */
export async function requestJson<Answer>(
  endpoint: Endpoint,
  path: string,
  body: object | null,
  { timeoutMs, credentials = {} }: HttpOptions,
): Promise<Answer> {
  // Most commands never use HTTP, and loading it would slow their start.
  const { request } = await import('node:http');
  const { tls: source, allowsPlainTextToken } = checkCredentials(credentials);
  const tls = typeof source === 'function' ? await source() : source;
  const token = await credentials.authToken?.();
  const sending = { request, path, body, token, allowsPlainTextToken };
  const ending = new AbortController();
  const { signal } = ending;
  const timer = setTimeout(() => ending.abort(), timeoutMs);
  const ask = (to: Endpoint, onAddress: DialOptions['onAddress'] = () => undefined) =>
    requestOnce<Answer>(to, sending, { tls, signal, onAddress });
  try {
    return await new Promise<Answer>((resolve, reject) => {
      const further: Promise<Answer>[] = [];
      const askOthers = (_ip: string, others: readonly string[]): void => {
        for (const [at, ip] of others.entries()) {
          const due = delay((at + 1) * NEXT_ADDRESS_MS, undefined, { signal });
          further.push(due.then(() => ask({ ...endpoint, ip })));
          further[at]?.then(resolve, () => undefined);
        }
      };
      // A write must not reach two nodes.
      ask(endpoint, body === null ? askOthers : undefined).then(resolve, (error: unknown) =>
        Promise.allSettled(further).then(() => reject(error)),
      );
    });
  } catch (error) {
    const { name, message } = error as Error;
    const reason = name === 'AbortError' ? `no answer within ${timeoutMs} ms` : message;
    const explained = withDnsFault(endpoint.host, reason);
    throw explained === message ? error : new Error(explained, { cause: error });
  } finally {
    clearTimeout(timer);
    ending.abort();
  }
}

interface Sending {
  readonly request: typeof httpRequest;
  readonly path: string;
  readonly body: object | null;
  readonly token: string | undefined;
  readonly allowsPlainTextToken: boolean;
}

async function requestOnce<Answer>(
  endpoint: Endpoint,
  { request, path, body, token, allowsPlainTextToken }: Sending,
  options: DialOptions,
): Promise<Answer> {
  let socket: Socket | undefined;
  try {
    const opened = await connect(endpoint, options);
    socket = opened;
    const isSafe =
      options.tls !== undefined || allowsPlainTextToken || isLoopback(opened.remoteAddress ?? '');
    if (token !== undefined && !isSafe) throw new Error(TlsFault.PlainTextToken);
    const headers = {
      host: formatEndpoint(endpoint),
      ...(body !== null && { 'content-type': 'application/json' }),
      ...(token !== undefined && { authorization: `Bearer ${token}` }),
    };
    const method = body === null ? 'GET' : 'POST';
    const sent = request({ method, path, headers, createConnection: () => opened });
    sent.on('error', () => undefined).end(body === null ? undefined : JSON.stringify(body));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    if (response.statusCode !== 200) throw await refusalOf(response);
    return (await json(response)) as Answer;
  } catch (error) {
    options.signal?.throwIfAborted();
    throw error;
  } finally {
    socket?.destroy();
  }
}
