/**
 * Finds out whether an engine parses ordinary requests correctly, by sending some over loopback.
 *
 * Some builds of uWebSockets.js do not, and a fork's version number does not tell which.
 * The probe has a short-lived server of its own, which serves no route.
 */
import net from 'node:net';
import type { HttpHandlers, HttpServer } from './engine.js';

const LOOPBACK = '127.0.0.1';
/** A faulty parser stays silent. An engine that is this slow is treated as faulty too. */
const ANSWER_MS_MAX = 2_000;

export const CUTS_HEADER_VALUES = 'cuts non-ASCII bytes off header values';

/** A request whose Idempotency-Key must arrive with at least `keyLength` characters. */
interface Probe {
  readonly fault: string;
  readonly request: string;
  readonly keyLength: number;
}

const HOST = 'host: localhost\r\n';

/** A faulty parser also answers the first probe at once, so such a build does not delay startup. */
const PROBES: readonly Probe[] = [
  {
    fault: CUTS_HEADER_VALUES,
    request: `GET / HTTP/1.1\r\n${HOST}idempotency-key: é1é\r\n\r\n`,
    keyLength: 3,
  },
  {
    fault: 'does not serve HTTP/1.0',
    request: `GET / HTTP/1.0\r\n${HOST}idempotency-key: 1\r\n\r\n`,
    keyLength: 1,
  },
  {
    fault: 'does not serve requests with an underscore or a dot in a header name',
    request: `GET / HTTP/1.1\r\n${HOST}x_a.b: 1\r\nidempotency-key: 1\r\n\r\n`,
    keyLength: 1,
  },
];

/** The length of the key as the server saw it; 0 when the request was not served. */
function send(port: number, request: string): Promise<number> {
  return new Promise((resolve) => {
    const socket = net.connect(port, LOOPBACK).setTimeout(ANSWER_MS_MAX);
    const end = (): void => void socket.destroy();
    socket.on('timeout', end).on('error', end);
    socket.on('close', () => resolve(0));
    socket.once('data', (bytes) => {
      resolve(Number(/^key-length: (\d+)/m.exec(bytes.toString())?.[1] ?? 0));
      end();
    });
    socket.write(request);
  });
}

/** The first fault of the engine's parser, or '' for none. Rejects when it cannot listen. */
export async function findParserFault(
  createServer: (handlers: HttpHandlers) => HttpServer,
): Promise<string> {
  const server = createServer({
    onCall: (call) => call.answer(200, [['key-length', String(call.head.key.length)]], ''),
    onUpgrade: (call) => call.answer(404, [], ''),
  });
  try {
    const port = await server.listen(LOOPBACK, 0);
    for (const { fault, request, keyLength } of PROBES) {
      if ((await send(port, request)) < keyLength) return fault;
    }
    return '';
  } finally {
    server.close();
  }
}
