/**
 * Malformed and hostile input for an HTTP port: invalid requests and WebSocket frames (RFC 6455
 * §5.2).
 */
import type { Prng } from '../../../src/collections/prng.js';
import { HTTP_BODY_BYTES_MAX } from '../../../src/gateway/limits.js';

const HEAD = 'Host: 127.0.0.1\r\nContent-Type: application/json\r\n';
const ACQUIRE = '/v1/locks/hostile/acquire';
const CHUNKED = 'Transfer-Encoding: chunked\r\n';
const NO_TEXT = Buffer.of(0xff, 0xfe);
const MASK = [0x11, 0x22, 0x33, 0x44] as const;

export const OPCODE = { continuation: 0, text: 1, binary: 2, close: 8, ping: 9 } as const;

function post(body: string, headers = `Content-Length: ${Buffer.byteLength(body)}\r\n`): Buffer {
  return Buffer.from(`POST ${ACQUIRE} HTTP/1.1\r\n${HEAD}${headers}\r\n${body}`);
}

/** Requests that are to be refused, or to end their connection. */
export function hostileRequests(): Map<string, Buffer> {
  const deep = `${'['.repeat(30_000)}${']'.repeat(30_000)}`;
  const fields = Array.from({ length: 4_000 }, (_, at) => [at, 1]);
  const keys = JSON.stringify(Object.fromEntries(fields));
  return new Map([
    ['no request at all', Buffer.from('\r\n\r\n?\r\n')],
    ['a method that is none', Buffer.from(`${'X'.repeat(4_000)} / HTTP/1.1\r\n${HEAD}\r\n`)],
    ['a version that is none', Buffer.from(`GET / HTTP/9.9\r\n${HEAD}\r\n`)],
    ['a path of 64 KiB', Buffer.from(`GET /${'a'.repeat(65_536)} HTTP/1.1\r\n${HEAD}\r\n`)],
    ['headers of 1 MiB', Buffer.from(`GET / HTTP/1.1\r\nX: ${'x'.repeat(1 << 20)}\r\n\r\n`)],
    ['40,000 headers', Buffer.from(`GET / HTTP/1.1\r\n${'A: b\r\n'.repeat(40_000)}\r\n`)],
    ['bytes that are no text in a path', Buffer.from([0x47, 0x45, 0x54, 0x20, 0x2f, 0xff, 0x00])],
    ['a length below zero', post('{}', 'Content-Length: -1\r\n')],
    ['a length that is no number', post('{}', 'Content-Length: two\r\n')],
    ['two lengths', post('{}', 'Content-Length: 2\r\nContent-Length: 20\r\n')],
    ['a length and chunks', post('2\r\n{}\r\n0\r\n\r\n', `${CHUNKED}Content-Length: 2\r\n`)],
    ['a chunk of 2^64 bytes', post(`ffffffffffffffff\r\n${' '.repeat(70_000)}`, CHUNKED)],
    ['a body that is too long', post(' '.repeat(HTTP_BODY_BYTES_MAX + 1))],
    ['JSON 30,000 deep', post(deep)],
    ['JSON with 4,000 fields', post(keys)],
    ['JSON that is cut', post('{"ttl_ms":')],
    ['JSON with a prototype', post('{"__proto__":{"ttl_ms":1},"constructor":1}')],
    ['JSON that is no UTF-8', Buffer.concat([post('', 'Content-Length: 2\r\n'), NO_TEXT])],
    ['numbers that are none', post('{"ttl_ms":1e400,"wait_ms":-0.5}')],
    ['a name with a wrong escape', Buffer.from(`GET /v1/locks/%zz%00%ff HTTP/1.1\r\n${HEAD}\r\n`)],
  ]);
}

/** The opening of a WebSocket (RFC 6455 §4.1). */
export function upgradeTo(path: string): Buffer {
  const key = 'dGhlIHNhbXBsZSBub25jZQ==';
  const upgrade = `Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: ${key}\r\n`;
  return Buffer.from(
    `GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n${upgrade}Sec-WebSocket-Version: 13\r\n\r\n`,
  );
}

/** One masked frame; `first` is its first byte: 0x80 for the last one, and the opcode. */
export function wsFrame(first: number, body: Uint8Array): Buffer {
  const length = Buffer.alloc(body.length < 126 ? 2 : body.length < 65_536 ? 4 : 10);
  length[0] = first;
  length[1] = 0x80 | (body.length < 126 ? body.length : body.length < 65_536 ? 126 : 127);
  if (length.length === 4) length.writeUInt16BE(body.length, 2);
  if (length.length === 10) length.writeBigUInt64BE(BigInt(body.length), 2);
  const masked = Uint8Array.from(body, (byte, at) => byte ^ (MASK[at % 4] as number));
  return Buffer.concat([length, Buffer.from(MASK), masked]);
}

/** Frames after each of which the connection has to be closed. */
export function impossibleWsFrames(prng: Prng): Map<string, Buffer> {
  const { binary, close, continuation, ping, text } = OPCODE;
  const hundred = new Uint8Array(100).fill(0x55);
  const long = Buffer.from([0x80 | binary, 0xff, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff]);
  const noise = Uint8Array.from({ length: 300 }, () => prng.below(256));
  return new Map([
    // Taken for masked, and then for bytes that are none of the protocol's.
    ['frames that are not masked', Buffer.from([0x80 | binary, 100, ...hundred, ...hundred])],
    ['reserved bits', wsFrame(0xf0 | binary, hundred)],
    ['an opcode that is none', wsFrame(0x80 | 5, hundred)],
    ['2^63 - 1 bytes', Buffer.concat([long, Buffer.from(MASK)])],
    ['a continuation of nothing', wsFrame(0x80 | continuation, hundred)],
    ['a ping of 126 bytes', wsFrame(0x80 | ping, new Uint8Array(126))],
    ['a close of one byte', wsFrame(0x80 | close, Uint8Array.of(1))],
    ['text that is no UTF-8', wsFrame(0x80 | text, NO_TEXT)],
    ['text where frames are wanted', wsFrame(0x80 | text, Buffer.from('{}'))],
    ['bytes that are no frame', wsFrame(0x80 | binary, hundred)],
    ['half a frame', wsFrame(0x80 | binary, Uint8Array.of(0, 0, 1, 0, 0x93))],
    ['noise', wsFrame(0x80 | binary, noise)],
  ]);
}
