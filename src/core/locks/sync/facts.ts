/**
 * The configuration that shards share, cut into facts: one token, one role of a principal, one verb
 * of a rule. Shards merge their changes fact by fact. Keys are stored, so they never change.
 */
import { digestOfTexts } from '../../../schema/shards/layout.js';
import { ADMIN_ROLE } from '../../../schema/verbs.js';

/** The JSON value of a fact; null if the fact is absent. Its characters are bytes. */
export type FactValue = string | number | boolean | object | null;
export type Write = readonly [key: string, value: FactValue, before: FactValue];
export type Facts = Map<string, FactValue>;

/** A key is `kind/name`. Each kind comes after those that it refers to. */
export const FACT_KINDS = [
  'role',
  'rule',
  'principal',
  'tenant',
  'login',
  'member',
  'token',
  'issuer',
  'binding',
  'anonymous',
  'open',
  'setting',
  'quota',
  'policy',
  'disabled',
] as const;
export type FactKind = (typeof FACT_KINDS)[number];

/** This fact is present while authentication is off. */
export const OPEN = 'open/';
export const ANONYMOUS_ROLE = 'anonymous/';
export const TLS = 'setting/tls';
export const ENCRYPTION = 'setting/encryption';

export interface TokenFact {
  readonly hash: string;
  readonly expiresAt: number;
  readonly principal: string;
}

export function kindOf(key: string): FactKind {
  return key.slice(0, key.indexOf('/')) as FactKind;
}

/** The name in a key, cut at its first slashes into `count` parts. */
export function partsOf(key: string, count = 1): string[] {
  const [, ...parts] = key.split('/');
  return [...parts.slice(0, count - 1), parts.slice(count - 1).join('/')];
}

export function isSameValue(left: FactValue, right: FactValue): boolean {
  return left === right || JSON.stringify(left) === JSON.stringify(right);
}

/** A short text that is the same for equal values. */
export function fingerprintOf(value: FactValue): string {
  return value === true ? '' : digestOfTexts([JSON.stringify(value)]);
}

/** Sorts keys so that each fact comes after the facts that it refers to. */
export function compareKeys(left: string, right: string): number {
  const order = FACT_KINDS.indexOf(kindOf(left)) - FACT_KINDS.indexOf(kindOf(right));
  return order || (left < right ? -1 : Number(left > right));
}

/** True if the write takes access away. It then wins over the writes that did not see it. */
export function isNarrowing([key, value]: Write): boolean {
  switch (kindOf(key)) {
    case 'disabled':
      return value !== null;
    case 'setting':
      return value === 'required';
    case 'quota':
    case 'policy':
      return false;
    default:
      return value === null;
  }
}

/** True if the write removes a record that other facts can refer to. */
export function isRemoval([key, value]: Write): boolean {
  return value === null && ['principal', 'role', 'issuer'].includes(kindOf(key));
}

function rolesIn(name: FactValue | undefined): string[] {
  return name === ADMIN_ROLE ? [] : [`role/${name}`];
}

/** The keys of the facts without which the written one cannot exist. */
export function parentsOf([key, value]: Write): string[] {
  if (value === null) return [];
  const [first, second] = partsOf(key, 2);
  const { principal, issuer } = value as { principal?: string; issuer?: string };
  switch (kindOf(key)) {
    case 'rule':
      return rolesIn(first);
    case 'tenant':
    case 'login':
      return [`principal/${first}`];
    case 'member':
      return [`principal/${first}`, ...rolesIn(second)];
    case 'token':
      return [`principal/${principal}`];
    case 'binding':
      return [`principal/${principal}`, ...(issuer ? [`issuer/${issuer}`] : [])];
    case 'anonymous':
      return rolesIn(value);
    default:
      return [];
  }
}

/** The writes that turn `before` into `after`, in the order of their keys. */
export function writesBetween(before: Facts, after: Facts): Write[] {
  return [...new Set([...before.keys(), ...after.keys()])]
    .sort(compareKeys)
    .map((key): Write => [key, after.get(key) ?? null, before.get(key) ?? null])
    .filter(([, value, old]) => !isSameValue(value, old));
}
