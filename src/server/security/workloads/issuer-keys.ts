/** The public keys of all issuers, from their records or from their URLs. */
import path from 'node:path';
import type { IssuerRecord } from '../../../core/locks/access/records.js';
import { hashToken } from '../../../net/bearer-token.js';
import { type PublicKey, readKeySet } from '../../../net/key-set.js';
import { RemoteKeys } from './remote-keys.js';

export interface KeySource {
  readonly keys: readonly PublicKey[];
  readonly fault: string;
  readonly isWithdrawn?: boolean;
  /** This and `refresh` are absent for keys that are stored in the issuer's record. */
  readonly confirmedAtMs?: number;
  refresh?(): Promise<void>;
}

/** A record's text has one character for each byte. */
export function decoded(text: string): string {
  return Buffer.from(text, 'latin1').toString();
}

export class IssuerKeys {
  private readonly remote = new Map<string, RemoteKeys>();
  private readonly fixed = new WeakMap<IssuerRecord, KeySource>();

  constructor(
    private readonly dataDirectory: string,
    /** The keys at a URL have changed. */
    private readonly onChange: () => void,
    private readonly unixMs: () => number,
  ) {}

  of(issuer: IssuerRecord): KeySource {
    if (issuer.jwksUrl !== '') return this.at(issuer.jwksUrl);
    const known = this.fixed.get(issuer);
    if (known !== undefined) return known;
    const keys = readKeySet(decoded(issuer.jwks));
    const source = typeof keys === 'string' ? { keys: [], fault: keys } : { keys, fault: '' };
    this.fixed.set(issuer, source);
    return source;
  }

  /** Call it regularly. Every node fetches, because any of them may become the leader. */
  follow(issuers: Iterable<IssuerRecord>): void {
    const urls = [...issuers].flatMap(({ jwksUrl }) => jwksUrl || []);
    for (const url of urls) this.at(url).refreshIfDue();
    for (const [url, source] of this.remote) {
      if (urls.includes(url)) continue;
      source.close();
      this.remote.delete(url);
    }
  }

  private at(url: string): RemoteKeys {
    const known = this.remote.get(url);
    if (known !== undefined) return known;
    const name = `${hashToken(url).toString('hex', 0, 16)}.json`;
    const file = path.join(this.dataDirectory, 'issuer-keys', name);
    const source = new RemoteKeys(decoded(url), file, this.onChange, this.unixMs);
    this.remote.set(url, source);
    return source;
  }
}
