/** Verifies the JSON Web Tokens that callers present, within bounds, and remembers valid ones. */
import { setTimeout as delay } from 'node:timers/promises';
import { MS_PER_S } from '../../../collections/units.js';
import type { IssuerRecord } from '../../../core/locks/access/records.js';
import { CREDENTIAL_BYTES_MAX } from '../../../limits.js';
import { type PublicKey, readKeySet } from '../../../net/key-set.js';
import { counter, type Family, gauge, labelled } from '../../../observe/families.js';
import {
  type KeyStatus,
  SignedToken,
  TOKEN_FAULTS,
  type TokenFault,
  type TokenVerifier,
  type Verified,
} from '../../../replica/base/signed-token.js';
import { decoded, IssuerKeys, type KeySource } from './issuer-keys.js';
import { readJwt, signerOf, type Unverified } from './jwt.js';
import { urlFault } from './remote-keys.js';

const REMEMBERED_MAX = 8_192;
/** Signature checks and waits for keys each have this bound, so a slow provider blocks no check. */
const WAITING_MAX = 1_024;
/** A token with an unknown key waits this long for a fetch. A forwarding node waits 2 s. */
const KEY_WAIT_MS = 1_500;
/** Every JSON Web Token has this character, and no token of Holdfast does. */
const DOT = 0x2e;

type Issuers = ReadonlyMap<string, IssuerRecord>;

export interface WorkloadOptions {
  readonly dataDirectory: string;
  /** The issuers in this node's applied state. */
  issuers(): Issuers;
  unixMs(): number;
  onKeysChanged(): void;
}

function fittingKeys(sources: readonly KeySource[], { keyId }: Unverified): PublicKey[] {
  const all = sources.flatMap(({ keys }) => keys);
  return all.filter(({ jwk }) => keyId === undefined || (jwk.kid ?? keyId) === keyId);
}

export class WorkloadTokens implements TokenVerifier {
  readonly refused = new Map(Object.keys(TOKEN_FAULTS).map((fault) => [fault, 0]));
  private readonly keys: IssuerKeys;
  /** The verified tokens by their hashes, oldest first. */
  private remembered = new Map<string, SignedToken>();
  /** The issuer records against which the remembered tokens were verified. */
  private records: readonly IssuerRecord[] = [];
  private readonly waiting = { keys: 0, signatures: 0 };

  constructor(private readonly options: WorkloadOptions) {
    const onChange = (): void => {
      this.remembered = new Map();
      options.onKeysChanged();
    };
    this.keys = new IssuerKeys(options.dataDirectory, onChange, () => options.unixMs());
  }

  check(token: Uint8Array, hash: string): SignedToken | undefined {
    if (token.length > CREDENTIAL_BYTES_MAX) return new SignedToken('oversized');
    if (!token.includes(DOT)) return undefined;
    const all = this.currentIssuers();
    const { remembered } = this;
    const known = remembered.get(hash);
    if (known !== undefined) return known;
    const jwt = readJwt(Buffer.from(token).toString('latin1'), this.options.unixMs());
    if (typeof jwt === 'string') return new SignedToken(jwt);
    const { iss, aud } = jwt.claims;
    const named = [...all].filter(([, { issuer }]) => decoded(issuer) === iss);
    const issuers = named.filter(([, { audience }]) => [aud].flat().includes(decoded(audience)));
    if (issuers.length === 0) return new SignedToken(named.length === 0 ? 'issuer' : 'audience');
    const signed = new SignedToken();
    void this.verify(jwt, new Map(issuers)).then((result) => {
      if (typeof result !== 'string') remembered.set(hash, signed);
      if (remembered.size > REMEMBERED_MAX) remembered.delete(remembered.keys().next().value ?? '');
      signed.settle(result);
    });
    return signed;
  }

  hasKey(issuer: IssuerRecord, key: string): boolean {
    return this.keys.of(issuer).keys.some(({ fingerprint }) => fingerprint === key);
  }

  statusOf(issuer: IssuerRecord): KeyStatus {
    const { keys, fault } = this.keys.of(issuer);
    return { keyIds: keys.map(({ jwk }) => (jwk.kid ?? '').slice(0, 100)), fault };
  }

  sourceFault({ jwksUrl, jwks }: Pick<IssuerRecord, 'jwksUrl' | 'jwks'>): [string, string] | null {
    const keys = jwks === '' ? [] : readKeySet(decoded(jwks));
    if (typeof keys === 'string') return ['jwks', `jwks ${keys}`];
    const fault = jwksUrl && urlFault(decoded(jwksUrl));
    return fault === '' ? null : ['jwks_url', `jwks_url ${fault}`];
  }

  onRefused(fault: TokenFault): void {
    this.refused.set(fault, (this.refused.get(fault) ?? 0) + 1);
  }

  /** One sentence for each issuer whose keys cannot be fetched, or are withdrawn. */
  get warnings(): string[] {
    return [...this.options.issuers()].flatMap(([name, issuer]) => {
      const { keys, fault, isWithdrawn } = this.keys.of(issuer);
      const effect = keys.length === 0 ? 'its tokens are refused' : 'the known ones stay in use';
      if (fault) return `the keys of the issuer ${name} cannot be fetched (${fault}); ${effect}`;
      return isWithdrawn ? `the issuer ${name} publishes no usable signing key; ${effect}` : [];
    });
  }

  /** The age of the oldest fetched keys that are in use; 0 without any. They never expire. */
  get keysAgeMs(): number {
    const nowMs = this.options.unixMs();
    const ages = [...this.options.issuers().values()].map((issuer) => {
      const { keys, confirmedAtMs = nowMs } = this.keys.of(issuer);
      return keys.length === 0 ? 0 : nowMs - confirmedAtMs;
    });
    return Math.max(0, ...ages);
  }

  /** Call it every second. */
  refreshKeys(): void {
    this.keys.follow(this.options.issuers().values());
  }

  close(): void {
    this.keys.follow([]);
  }

  /** Forgets all tokens when an issuer has changed. */
  private currentIssuers(): Issuers {
    const issuers = this.options.issuers();
    const [before, now] = [this.records, [...issuers.values()]];
    if (now.length !== before.length || now.some((record, at) => record !== before[at])) {
      this.records = now;
      this.remembered = new Map();
    }
    return issuers;
  }

  private async verify(jwt: Unverified, issuers: Issuers): Promise<Verified | TokenFault> {
    const { waiting } = this;
    const sources = [...issuers.values()].map((issuer) => this.keys.of(issuer));
    let isLate = false;
    if (fittingKeys(sources, jwt).length === 0) {
      if (waiting.keys >= WAITING_MAX) return 'overloaded';
      waiting.keys += 1;
      const fetched = Promise.all(sources.map((source) => source.refresh?.()));
      isLate = (await Promise.race([fetched, delay(KEY_WAIT_MS, null, { ref: false })])) === null;
      waiting.keys -= 1;
    }
    const keys = fittingKeys(sources, jwt);
    const isUnsure = isLate || sources.some(({ fault }) => fault !== '');
    if (keys.length === 0) return isUnsure ? 'keys_unavailable' : 'unknown_key';
    if (waiting.signatures >= WAITING_MAX) return 'overloaded';
    waiting.signatures += 1;
    const signer = await signerOf(jwt, keys);
    waiting.signatures -= 1;
    const { claims, expiryMs } = jwt;
    if (signer !== undefined) return { issuers, key: signer.fingerprint, claims, expiryMs };
    // The provider may have replaced a key without giving it a new id.
    for (const source of sources) void source.refresh?.();
    return 'signature';
  }
}

export type WorkloadReadings = Pick<WorkloadTokens, 'refused' | 'warnings' | 'keysAgeMs'>;

export const WORKLOAD_METRICS: readonly Family<WorkloadReadings>[] = [
  counter(
    'holdfast_jwt_refused_total',
    'JSON Web Tokens that were refused, by reason.',
    ({ refused }) => labelled('reason', [...refused]),
  ),
  gauge(
    'holdfast_jwt_issuers_failing',
    'Issuers from which this node’s last fetch got no usable key.',
    ({ warnings }) => warnings.length,
  ),
  gauge(
    'holdfast_jwt_keys_age_seconds',
    'Time since a provider last confirmed the fetched keys in use; the longest of all issuers.',
    ({ keysAgeMs }) => Math.floor(keysAgeMs / MS_PER_S),
  ),
];
