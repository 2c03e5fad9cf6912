/**
 * Parses a simple request: HTTP/1.1 GET, POST or DELETE in printable ASCII, with a small body of a
 * stated length, on a connection that stays open. It rejects nothing. Whatever is not simple goes
 * to node:http, so the two parsers cannot disagree about where a request ends.
 *
 * With node:http alone, a request takes 1.45 times the main thread's CPU time, at 64 connections.
 */
import type { Origin } from '../../../replica/base/origin.js';
import { HTTP_SIMPLE_BYTES_MAX } from '../../limits.js';
import { RequestHead } from '../requests/request-head.js';

const HEAD_END = '\r\n\r\n';
/** The characters of a target are those of RFC 3986, without a fragment. */
const SIMPLE_HEAD =
  /^(?:GET|POST|DELETE) \/[\w!$%&'()*+,./:;=?@~-]* HTTP\/1\.1\r\n(?:[\w-]+: [ -~]*\r\n)*\r\n/;
const VERSION_LENGTH = ' HTTP/1.1\r\n'.length;
const LENGTH = /^\d{1,5}$/;

export interface SimpleRequest {
  readonly head: RequestHead;
  /** Where the body begins. Its length is `head.contentLength`, and it may not have arrived. */
  readonly bodyStart: number;
}

/** False for a header that changes the framing or the connection. */
function isSimpleHeader(name: string, value: string): boolean {
  if (name === 'connection') return value.toLowerCase() === 'keep-alive';
  if (name === 'transfer-encoding' || name === 'proxy-connection') return false;
  return name !== 'upgrade' && name !== 'expect';
}

/** Null unless `bytes` are the whole head of a simple request, and at most its body. */
export function parseSimpleRequest(bytes: Buffer, peer: Origin): SimpleRequest | null {
  if (bytes.length > HTTP_SIMPLE_BYTES_MAX) return null;
  const text = bytes.toString('latin1');
  if (!SIMPLE_HEAD.test(text)) return null;
  const methodEnd = text.indexOf(' ');
  const targetEnd = text.indexOf(' ', methodEnd + 1);
  const mark = text.indexOf('?');
  const pathEnd = mark < 0 ? targetEnd : Math.min(mark, targetEnd);
  const path = text.slice(methodEnd + 1, pathEnd);
  const method = methodEnd === 3 ? 'GET' : methodEnd === 4 ? 'POST' : 'DELETE';
  const head = new RequestHead(method, path, text.slice(pathEnd + 1, targetEnd), peer);
  const headEnd = text.indexOf(HEAD_END, targetEnd);
  let hasLength = false;
  for (let at = targetEnd + VERSION_LENGTH; at < headEnd; ) {
    const colon = text.indexOf(':', at);
    const lineEnd = text.indexOf('\r', colon);
    const name = text.slice(at, colon).toLowerCase();
    const value = text.slice(colon + 2, lineEnd);
    if (name === 'content-length') {
      if (hasLength || !LENGTH.test(value)) return null;
      hasLength = true;
    } else if (!isSimpleHeader(name, value)) return null;
    head.addHeader(name, value.trim());
    at = lineEnd + 2;
  }
  const bodyStart = headEnd + HEAD_END.length;
  const end = bodyStart + head.contentLength;
  return bytes.length <= end && end <= HTTP_SIMPLE_BYTES_MAX ? { head, bodyStart } : null;
}
