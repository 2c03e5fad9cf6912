/** Shorthand for the changes of a journal. The origins are named by the letters a to f. */
import type { FactValue, Write } from '../../../../../src/core/locks/sync/facts.js';
import {
  numberOf,
  originOf,
  type SharedChange,
  type Vector,
} from '../../../../../src/core/locks/sync/journal.js';

/** The authority of a change that was made while authentication was off. */
export const WHILE_OPEN = { authority: { 'open/': '' } };
export const TOKEN_ID = '1'.repeat(16);
export const TOKEN = { hash: TOKEN_ID.repeat(4), expiresAt: 0, principal: 'ann' };
export const ISSUER = { issuer: 'https://ci.example', audience: 'locks', jwksUrl: '', jwks: '{}' };
export const BINDING = { principal: 'ann', issuer: 'ci', claim: 'sub', value: 'job' };

export function origin(letter: string): string {
  return originOf(letter.repeat(32));
}

/** 'a2 b1' stands for two changes of a, and one of b. */
export function vector(text: string): Vector {
  const counts = text.split(' ').map((each) => [origin(each.charAt(0)), Number(each.slice(1))]);
  return Object.fromEntries(counts);
}

/** 'a2 b1' is the second change of a, which has seen the first of b. */
export function change(
  seen: string,
  writes: Write[] = [],
  more: Partial<SharedChange> = {},
): SharedChange {
  const shard = seen.charAt(0);
  const heading = { request: seen, content: seen, authority: {}, isSentOnce: false, level: 11 };
  const place = { origin: origin(shard), seen: vector(seen), shard, principal: 'root' };
  return { ...heading, ...place, writes, ...more };
}

/** Names such as 'a2'. */
export function namesOf(changes: Iterable<SharedChange>): string[] {
  return [...changes].map((each) => `${each.shard}${numberOf(each)}`);
}

export function add(key: string, value: FactValue = true): Write {
  return [key, value, null];
}

export function remove(key: string): Write {
  return [key, null, true];
}
