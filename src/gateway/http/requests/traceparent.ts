/**
 * Reads the `traceparent` header (W3C Trace Context §3.2).
 *
 * The binary protocol has no sampled flag, and a node creates spans for every trace id that it
 * receives. Therefore only the id of a valid, sampled trace is passed on.
 */
import { bytesOfHex } from '../api/responses.js';

const FORM = /^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-.*)?$/;
const ZEROS = /^0+$/;
const SAMPLED = 0x01;

/** Null when the header is absent, invalid, or of a trace that is not sampled. */
export function sampledTraceId(header: string): Uint8Array | null {
  if (header === '') return null;
  const [, version, traceId = '', parentId = '', flags = '', more] = FORM.exec(header) ?? [];
  if (version === undefined || version === 'ff') return null;
  if (version === '00' && more !== undefined) return null;
  if (ZEROS.test(traceId) || ZEROS.test(parentId)) return null;
  return (Number.parseInt(flags, 16) & SAMPLED) === 0 ? null : bytesOfHex(traceId);
}
