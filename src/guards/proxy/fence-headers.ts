/** The headers with which a request presents its fence to the write proxy. */
import type { IncomingMessage } from 'node:http';
import { badRequest } from '../../client/errors.js';
import { checkFence, type Fence, type FenceKind } from '../fence.js';

/** The lock's name, percent-encoded as in a URL. */
export const LOCK_HEADER = 'holdfast-lock';
/** The fencing token, in decimal. */
export const TOKEN_HEADER = 'holdfast-token';
/** `exclusive` or `shared`. Default: `exclusive` for a write, and `shared` for a read. */
export const KIND_HEADER = 'holdfast-kind';
const FENCE_HEADERS = [LOCK_HEADER, TOKEN_HEADER, KIND_HEADER];
const NOT_ENCODED = `${LOCK_HEADER} is not percent-encoded UTF-8`;

/** True if any fence header is present. A partial fence must be refused, and not ignored. */
export function presentsFence({ headers }: IncomingMessage): boolean {
  return FENCE_HEADERS.some((name) => headers[name] !== undefined);
}

/** Throws BAD_REQUEST. `kindByDefault` applies if the request does not name its lease's mode. */
export function fenceOfHeaders(
  { headers, headersDistinct }: IncomingMessage,
  kindByDefault: FenceKind,
): Required<Fence> {
  const {
    [LOCK_HEADER]: lock,
    [TOKEN_HEADER]: token,
    [KIND_HEADER]: kind = kindByDefault,
  } = headers;
  for (const name of FENCE_HEADERS) {
    const times = headersDistinct[name]?.length ?? 0;
    if (times > 1) throw badRequest('headers', `give ${name} once, not ${times} times`);
  }
  if (typeof lock !== 'string' || typeof token !== 'string') {
    throw badRequest(
      'headers',
      `a write or a guarded read needs the headers ${LOCK_HEADER} and ${TOKEN_HEADER}`,
    );
  }
  if (!/^[0-9]{1,16}$/.test(token)) {
    throw badRequest('token', `${TOKEN_HEADER} is '${token}', wanted the token in decimal`);
  }
  // Clients send other characters in different encodings, which would give one lock two marks.
  if (/[^ -~]/.test(lock)) throw badRequest('lock', NOT_ENCODED);
  let name: string;
  try {
    name = decodeURIComponent(lock);
  } catch {
    throw badRequest('lock', NOT_ENCODED);
  }
  return checkFence({ lock: name, token: Number(token), kind: kind as FenceKind });
}
