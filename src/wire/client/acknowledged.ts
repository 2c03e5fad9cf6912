/** Decodes the acknowledgements in the head of an operation. */
import type { Command } from '../../core/locks/command.js';
import { ACKNOWLEDGED_SINGLES_MAX } from '../../limits.js';
import { faultOf } from '../../schema/faults.js';
import { arrayAt, arrayHeaderBytes, INVALID, integerBytes, unsignedAt } from '../msgpack/reader.js';

export const FAULT_ACKNOWLEDGED = faultOf('acknowledged');

/**
 * Reads nil, a cumulative ack, or [cumulative ack, sequence, ...] with sequences above that ack.
 * Returns the position after it, or a negated fault.
 */
export function decodeAcknowledged(
  bytes: Uint8Array,
  from: number,
  end: number,
  command: Command,
): number {
  const cumulative = unsignedAt(bytes, from, end);
  if (cumulative !== INVALID) {
    command.cumulativeAck = cumulative;
    return from + integerBytes(bytes[from]!);
  }
  const count = arrayAt(bytes, from, end);
  if (count < 1 || count > 1 + ACKNOWLEDGED_SINGLES_MAX) return -FAULT_ACKNOWLEDGED;
  let at = from + arrayHeaderBytes(bytes[from]!);
  const ack = unsignedAt(bytes, at, end);
  if (ack < 0) return -FAULT_ACKNOWLEDGED;
  command.cumulativeAck = ack;
  at += integerBytes(bytes[at]!);
  for (let single = 0; single < count - 1; single += 1) {
    const sequence = unsignedAt(bytes, at, end);
    if (sequence <= ack) return -FAULT_ACKNOWLEDGED;
    command.acknowledged[single] = sequence;
    at += integerBytes(bytes[at]!);
  }
  command.acknowledgedCount = count - 1;
  return at;
}
