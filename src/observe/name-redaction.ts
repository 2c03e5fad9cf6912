/** Replaces lock names by a keyed hash, so that log lines can be correlated but not read. */
import { createHmac } from 'node:crypto';

const HASH_DIGITS = 16;

export class NameRedaction {
  /** Null until the node has opened its data directory, where the key is. */
  key: Uint8Array | null = null;

  /** The replacement for a name, as text or bytes, or for a list of names. */
  redact(name: unknown): unknown {
    if (Array.isArray(name)) return name.map((each) => this.redact(each));
    const isName = typeof name === 'string' || name instanceof Uint8Array;
    if (this.key === null || !isName) return '[redacted]';
    const hash = createHmac('sha256', this.key).update(name).digest('hex');
    return `hmac:${hash.slice(0, HASH_DIGITS)}`;
  }
}
