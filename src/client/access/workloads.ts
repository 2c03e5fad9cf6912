/** The arguments and results of the calls of client.auth for issuers and bindings. */
import { keySetText, readKeySet } from '../../net/key-set.js';
import type { Commands } from '../../schema/commands.js';
import {
  CLAIM_BYTES_MAX,
  CLAIM_NAME_BYTES_MAX,
  KEY_SET_BYTES_MAX,
} from '../../schema/identity-commands.js';
import type { Json } from '../../views/event-json.js';
import type { Arguments } from '../../wire/client/encode.js';
import { checkOptions } from '../arguments.js';
import { badRequest } from '../errors.js';
import { checkLine } from '../options.js';
import { checkAccessName, rowsOf, textOrNull } from './requests.js';

/** Give either `jwksUrl` or `jwks`. */
export interface IssuerTerms {
  /** The claim `iss` of its tokens, exactly. */
  readonly issuer: string;
  /** What the claim `aud` must contain. */
  readonly audience: string;
  /** Where each node fetches the public keys: an https URL, or http on loopback. */
  readonly jwksUrl?: string | undefined;
  /** The public keys, as a JSON Web Key Set or its text. */
  readonly jwks?: string | { readonly keys: readonly object[] } | undefined;
}

export interface ListedIssuer {
  readonly name: string;
  readonly issuer: string;
  readonly audience: string;
  /** Null if the cluster stores the keys. */
  readonly jwksUrl: string | null;
  /** The `kid` of each key that the answering node has. */
  readonly keyIds: readonly string[];
  /** Why that node's last fetch failed; null if it did not. */
  readonly fetchError: string | null;
}

export interface ClaimCondition {
  /** A claim, or a JSON Pointer to a nested one. */
  readonly claim: string;
  /** A number or a boolean is written as in JSON, such as `'true'`. */
  readonly value: string;
  /** True to match everything that begins with `value`. */
  readonly byPrefix?: boolean | undefined;
}

export interface Binding {
  /** The name of an issuer. Without one, `value` is a URI name of client certificates. */
  readonly issuerName?: string | undefined;
  /** A claim, or a JSON Pointer to a nested one. Default: `sub`. */
  readonly claim?: string | undefined;
  readonly value: string;
  /** True to match everything that begins with `value`. */
  readonly byPrefix?: boolean | undefined;
  /** Claims that must match too. */
  readonly moreClaims?: readonly ClaimCondition[] | undefined;
  /** True to bind with a `*`, a prefix without a final separator, or fewer claims than before. */
  readonly wide?: boolean | undefined;
}

export interface ListedBinding {
  readonly principal: string;
  /** As `unbind` takes it. Several claims are packed into its `claim` and `value`. */
  readonly binding: Binding;
  /** All its claims, if it has more than one. */
  readonly claims?: readonly ClaimCondition[];
}

type Fields<Name extends keyof typeof Commands> = Omit<
  Arguments<(typeof Commands)[Name]>,
  'actor' | 'reason'
>;

function checkGiven(field: string, value?: string, bytesMax = CLAIM_BYTES_MAX): string {
  const text = checkLine(field, value, bytesMax);
  if (!text) throw badRequest(field, `${field} is missing or empty`);
  return text;
}

/** A private key is refused here, so that it never leaves the process. */
function checkKeys(jwks: NonNullable<IssuerTerms['jwks']>): string {
  const keys = readKeySet(typeof jwks === 'string' ? jwks : JSON.stringify(jwks));
  if (typeof keys === 'string') throw badRequest('jwks', `the key set ${keys}`);
  const text = keySetText(keys);
  if (Buffer.byteLength(text) <= KEY_SET_BYTES_MAX) return text;
  throw badRequest('jwks', `the keys take more than ${KEY_SET_BYTES_MAX} bytes; give their URL`);
}

export function issuerFields(name: string, terms: IssuerTerms): Fields<'IssuerSet'> {
  const given = checkOptions('setIssuer', terms, ['issuer', 'audience', 'jwksUrl', 'jwks']);
  const { issuer, audience, jwksUrl, jwks } = given;
  if ((jwksUrl === undefined) === (jwks === undefined)) {
    throw badRequest('jwks', 'setIssuer: give either jwksUrl or jwks');
  }
  return {
    subject: checkAccessName('issuer_name', name),
    issuer: checkGiven('issuer', issuer),
    audience: checkGiven('audience', audience),
    jwksUrl: jwksUrl === undefined ? null : checkGiven('jwks_url', jwksUrl),
    jwks: jwks === undefined ? null : checkKeys(jwks),
  };
}

function checkByPrefix(byPrefix: unknown = false): boolean {
  if (typeof byPrefix === 'boolean') return byPrefix;
  throw badRequest('by_prefix', 'byPrefix must be true or false');
}

function moreClaimsText(call: string, conditions: readonly ClaimCondition[]): string | null {
  if (!Array.isArray(conditions)) throw badRequest('more_claims', 'moreClaims must be an array');
  const items = Array.from(conditions, (each: ClaimCondition) => {
    const { claim, value, byPrefix } = checkOptions(call, each, ['claim', 'value', 'byPrefix']);
    return {
      claim: checkGiven('claim', claim, CLAIM_NAME_BYTES_MAX),
      value: checkGiven('value', value),
      by_prefix: checkByPrefix(byPrefix),
    };
  });
  return items.length === 0 ? null : JSON.stringify(items);
}

export function bindingFields(
  call: string,
  principal: string,
  binding: Binding,
): Fields<'BindingSet'> {
  const given = checkOptions(call, binding, [
    'issuerName',
    'claim',
    'value',
    'byPrefix',
    'moreClaims',
    'wide',
  ]);
  const { issuerName, claim, value, byPrefix, moreClaims = [] } = given;
  return {
    subject: checkAccessName('principal', principal),
    issuerName: issuerName === undefined ? null : checkAccessName('issuer_name', issuerName),
    claim: claim === undefined ? null : checkGiven('claim', claim, CLAIM_NAME_BYTES_MAX),
    value: checkGiven('value', value),
    byPrefix: checkByPrefix(byPrefix),
    moreClaims: moreClaimsText(call, moreClaims),
  };
}

export function issuerOf(row: Json): ListedIssuer {
  return {
    name: String(row['issuer_name']),
    issuer: String(row['issuer']),
    audience: String(row['audience']),
    jwksUrl: textOrNull(row['jwks_url']),
    keyIds: rowsOf(row['key_ids']).map(String),
    fetchError: textOrNull(row['fetch_error']),
  };
}

export function bindingOf(row: Json): ListedBinding {
  const issuerName = textOrNull(row['issuer_name']);
  const ofToken = issuerName !== null && { issuerName, claim: String(row['claim']) };
  const binding = { ...ofToken, value: String(row['value']), byPrefix: row['by_prefix'] === true };
  const claims = rowsOf(row['claims'] ?? []).map(({ claim, value, by_prefix }) => {
    return { claim: String(claim), value: String(value), byPrefix: by_prefix === true };
  });
  return { principal: String(row['principal']), binding, ...(claims.length > 0 && { claims }) };
}
