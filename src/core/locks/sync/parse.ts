/**
 * Checks the changes that come from another shard before they are logged. A value that no command
 * could have written would make every later snapshot unreadable.
 */
import { NAME_BYTES_MAX } from '../../../limits.js';
import { areSettingsValid, defaultSettings } from '../../../schema/settings.js';
import { GRANTABLE_VERBS, type Verb } from '../../../schema/verbs.js';
import { refuseName } from '../access/change.js';
import { LOGINS, RECORD_BYTES_MAX } from '../access/records.js';
import { type FactKind, kindOf, partsOf } from './facts.js';
import type { SharedChange, Vector } from './journal.js';
import { settingsOf } from './read-facts.js';

type Check = (value: unknown, key: string) => boolean;

export function isText(value: unknown): value is string {
  return typeof value === 'string';
}

function isName(value: unknown): boolean {
  return isText(value) && refuseName('', value) === null;
}

export function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isMapOf(value: unknown, isMember: (member: unknown) => boolean): boolean {
  const isMap = typeof value === 'object' && value !== null && !Array.isArray(value);
  return isMap && Object.values(value).every(isMember);
}

function hasTexts(value: unknown, ...names: string[]): boolean {
  return names.every((name) => isText(Object(value)[name]));
}

export function isVector(value: unknown): value is Vector {
  const isOrigin = (origin: string): boolean => /^o[0-9a-f]{12}$/.test(origin);
  return isMapOf(value, isCount) && Object.keys(value as object).every(isOrigin);
}

function isSetting(value: unknown, key: string): boolean {
  const [name = ''] = partsOf(key);
  if (name === 'tls' || name === 'encryption') return value === 'required' || value === 'optional';
  if (name === 'sessionResultsMax') return isCount(value);
  const given = settingsOf(name).map((each, at) => [each, Object(value)[at]]);
  return (
    given.length > 0 && areSettingsValid({ ...defaultSettings(), ...Object.fromEntries(given) })
  );
}

function isToken(value: unknown, key: string): boolean {
  const { hash, expiresAt, principal } = Object(value);
  const isHash = /^[0-9a-f]{64}$/.test(hash) && `token/${hash}`.startsWith(key);
  return isHash && isCount(expiresAt) && isName(principal);
}

const CHECKS: Readonly<Record<FactKind, Check>> = {
  role: (value, key) => value === true && isName(partsOf(key)[0]),
  rule: (value, key) => value === true && GRANTABLE_VERBS.includes(partsOf(key, 3)[1] as Verb),
  principal: (value, key) => value === true && isName(partsOf(key)[0]),
  tenant: (value) => value === '' || isName(value),
  login: (value, key) => value === true && LOGINS.some((kind) => kind === partsOf(key, 2)[1]),
  member: (value, key) => value === true && isName(partsOf(key, 2)[1]),
  token: isToken,
  issuer: (value) => hasTexts(value, 'issuer', 'audience', 'jwksUrl', 'jwks'),
  binding: (value) => hasTexts(value, 'principal', 'issuer', 'claim', 'value'),
  anonymous: isName,
  open: (value) => value === true,
  setting: isSetting,
  quota: (value) => isMapOf(value, isCount),
  policy: (value) => isMapOf(value, (limit) => isCount(limit) || isText(limit)),
  disabled: (value, key) => value === true && (partsOf(key, 2)[1]?.length ?? 0) <= NAME_BYTES_MAX,
};

function isWrite(write: unknown): boolean {
  if (!Array.isArray(write) || write.length !== 3) return false;
  const [key, ...values] = write;
  if (!isText(key) || key.length > RECORD_BYTES_MAX || !Object.hasOwn(CHECKS, kindOf(key))) {
    return false;
  }
  const kind = kindOf(key);
  return values.every((value) => {
    if (value === null) return kind !== 'setting';
    return CHECKS[kind](value, key) && JSON.stringify(value).length <= RECORD_BYTES_MAX;
  });
}

export function isSharedChange(value: unknown): value is SharedChange {
  const {
    origin,
    seen,
    authority,
    writes,
    attribution = [],
    keptMs = 0,
    level = 0,
  } = Object(value);
  const isAttribution = (text: unknown): boolean =>
    isText(text) && text.length <= 2 * NAME_BYTES_MAX;
  return (
    hasTexts(value, 'origin', 'request', 'content', 'shard', 'principal') &&
    isVector(seen) &&
    Object.hasOwn(seen, origin) &&
    isMapOf(authority, isText) &&
    [keptMs, level].every(isCount) &&
    Array.isArray(writes) &&
    writes.every(isWrite) &&
    Array.isArray(attribution) &&
    attribution.every(isAttribution)
  );
}
