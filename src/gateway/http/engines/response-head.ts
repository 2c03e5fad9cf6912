/** Writes a response's head as node:http does, and tells what a response says of its caller. */
import { STATUS_CODES } from 'node:http';
import { MS_PER_S } from '../../../collections/units.js';
import { HTTP_KEEP_ALIVE_MS } from '../../limits.js';
import type { Headers } from '../requests/http-call.js';

export const NO_CONTENT = 204;
/** Statuses that a caller without credentials can get from the API. */
const ANONYMOUS_STATUSES: ReadonlySet<number> = new Set([
  400, 401, 403, 404, 405, 408, 413, 429, 431, 503,
]);
const UNPRINTABLE = /[^ -~]/;
const KEEP_ALIVE_S = HTTP_KEEP_ALIVE_MS / MS_PER_S;
const KEEP_ALIVE = `Connection: keep-alive\r\nKeep-Alive: timeout=${KEEP_ALIVE_S}\r\n`;

/** The last response's headers by position, with their lines. Most responses repeat them. */
const lastHeaders: Headers[number][] = [];
const lastLines: string[] = [];
let dateSecond = 0;
let dateLine = '';

/** True if only a caller that may use the API gets this response. */
export function provesCaller(path: string, status: number, headers: Headers): boolean {
  // Probes and the dashboard's files are public, so they prove nothing about the caller.
  if (ANONYMOUS_STATUSES.has(status) || !path.includes('/v1/')) return false;
  // Nor does the refusal of an EventSource, which has status 200 and Retry-After.
  return !headers.some(([name]) => name === 'retry-after');
}

export function closesConnection(headers: Headers): boolean {
  return headers.some((header) => header[0] === 'connection');
}

function lineOf(header: Headers[number], position: number): string {
  if (lastHeaders[position] !== header) {
    if (UNPRINTABLE.test(header[1])) throw new TypeError(`the header ${header[0]} is not ASCII`);
    lastHeaders[position] = header;
    lastLines[position] = `${header[0]}: ${header[1]}\r\n`;
  }
  return lastLines[position] as string;
}

/** `length` is that of the body, or null for a chunked one. */
export function responseHead(status: number, headers: Headers, length: number | null): string {
  let text = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`;
  for (let at = 0; at < headers.length; at += 1) text += lineOf(headers[at] as Headers[number], at);
  if (length !== null && status !== NO_CONTENT) text += `content-length: ${length}\r\n`;
  const second = Math.floor(Date.now() / MS_PER_S);
  if (second !== dateSecond) dateLine = `Date: ${new Date(second * MS_PER_S).toUTCString()}\r\n`;
  dateSecond = second;
  text += dateLine;
  if (!closesConnection(headers)) text += KEEP_ALIVE;
  return text + (length === null ? 'Transfer-Encoding: chunked\r\n\r\n' : '\r\n');
}

/** A whole response without a body, after which the connection closes. */
export function closingResponse(status: number): string {
  const fields = 'content-length: 0\r\nconnection: close';
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${fields}\r\n\r\n`;
}
