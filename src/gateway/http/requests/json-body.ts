/** Recognizes and parses the JSON body of a request. */
import { isUtf8 } from 'node:buffer';
import { BadParameter } from '../api/requests.js';
import type { HttpCall } from './http-call.js';

const JSON_TYPE = 'application/json';

/** The parsed body, or a BadParameter. */
export function parseJson(body: Buffer): unknown {
  if (body.length === 0) return new BadParameter('body', 'is empty; send {} for no parameters');
  const text = body.toString();
  // Decoding replaces invalid bytes with U+FFFD, which could make two request ids equal.
  if (text.includes('\ufffd') && !isUtf8(body)) return new BadParameter('body', 'is not UTF-8');
  try {
    // RFC 8259 §8.1 allows a parser to ignore a byte order mark.
    return JSON.parse(text.startsWith('\ufeff') ? text.slice(1) : text);
  } catch (error) {
    return new BadParameter('body', `is not JSON: ${(error as SyntaxError).message}`);
  }
}

export function isJson({ head }: HttpCall): boolean {
  const { contentType } = head;
  if (contentType === JSON_TYPE) return true;
  return contentType !== '' && contentType.split(';')[0]?.trim().toLowerCase() === JSON_TYPE;
}
