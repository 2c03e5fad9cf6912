/** The headers that an error status calls for, wherever the response is written. */
import type { Headers } from './http-call.js';

const RETRY_AFTER = ['retry-after', '1'] as const;
const BY_STATUS = new Map<number, Headers[number]>([
  // RFC 9110 §15.5.2 requires a challenge.
  [401, ['www-authenticate', 'Bearer realm="holdfast"']],
  // OkHttp silently repeats the request unless the value is above 0.
  [408, RETRY_AFTER],
  [429, RETRY_AFTER],
  [503, RETRY_AFTER],
]);

/** Adds the header that `status` calls for, unless `headers` has a value for it. */
export function withStatusHeader(status: number, headers: Headers): Headers {
  const needed = BY_STATUS.get(status);
  if (needed === undefined || headers.some(([name]) => name === needed[0])) return headers;
  return [...headers, needed];
}
