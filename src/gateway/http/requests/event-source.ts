/**
 * Keeps an EventSource alive through temporary errors. It gives up for good at any status but 200,
 * and a proxy turns a closed connection into 502. So it gets a stream that holds only the error.
 */
import { MS_PER_S } from '../../../collections/units.js';
import type { Json } from '../../../views/event-json.js';
import type { Headers } from './http-call.js';
import type { RequestHead } from './request-head.js';

export const EVENT_STREAM = 'text/event-stream';

/** True for a request like that of an EventSource, which accepts events and nothing else. */
export function isEventSource({ method, accept }: Pick<RequestHead, 'method' | 'accept'>): boolean {
  return method === 'GET' && accept.trim().toLowerCase() === EVENT_STREAM;
}

/** True if the same request may succeed later. */
export function isTemporary(status: number): boolean {
  return status === 408 || status === 429 || status >= 500;
}

/** The response, with status 200, after which an EventSource connects again. */
export function retryStream(errorBody: Json): { readonly headers: Headers; readonly body: string } {
  const askedMs = (errorBody['error'] as Json | undefined)?.['retry_after_ms'];
  const afterMs = Math.max(MS_PER_S, typeof askedMs === 'number' ? Math.ceil(askedMs) : 0);
  return {
    headers: [
      ['content-type', EVENT_STREAM],
      ['cache-control', 'no-store'],
      ['retry-after', String(Math.ceil(afterMs / MS_PER_S))],
    ],
    body: `retry: ${afterMs}\nevent: error\ndata: ${JSON.stringify(errorBody)}\n\n`,
  };
}
