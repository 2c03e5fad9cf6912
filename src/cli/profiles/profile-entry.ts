/** Reads one profile as people write it, with the spellings of the node's configuration file. */

import { homedir } from 'node:os';
import path from 'node:path';
import { CLUSTER_OPTIONS, type OptionSpec } from '../../ops/terminal/command.js';
import { existsAsWritten } from '../../ops/terminal/typed-value.js';
import { unquoted } from '../../views/shell-quote.js';
import { isPath, normalName, plainText, suggestName, switchOf } from '../serve/given.js';

/** The values of flags by their names. A switch is 'true'. */
export type Profile = Readonly<Record<string, string>>;

export interface ProfileEntry {
  /** Paths are as they were written. */
  readonly flags: Profile;
  /** The mistakes, by flag or unknown key. Each ends a sentence about the profile. */
  readonly faults: ReadonlyMap<string, string>;
}

export const PROFILE_FLAGS: readonly OptionSpec[] = CLUSTER_OPTIONS.filter(
  ({ name }) => name !== 'profile' && name !== 'shard',
);
const KEYS = PROFILE_FLAGS.map(({ name }) => name);

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Turns `tls: { ca: … }` into `tls-ca`. */
function flattened(given: Record<string, unknown>, section = ''): [string, unknown][] {
  return Object.entries(given).flatMap(([own, value]): [string, unknown][] => {
    const key = section + own;
    const isSection = KEYS.some((name) => name.startsWith(`${key.toLowerCase()}-`));
    return isSection && isObject(value) ? flattened(value, `${key}-`) : [[key, value]];
  });
}

/** The text of a value, which is '' for none, or else what is wrong with it. */
function textOf(flag: OptionSpec, value: unknown): string | { fault: string } {
  const items = flag.name === 'endpoints' && Array.isArray(value) ? value : [value ?? ''];
  if (items.some((item) => typeof item === 'object')) return { fault: 'must be a string' };
  const text = items.join().trim();
  if (text.includes('\ufffd')) return { fault: 'is not UTF-8; save the file as UTF-8' };
  if (isPath(flag)) return unquoted(text) && text;
  if (flag.kind !== 'flag' || text === '') return plainText(flag, text);
  return switchOf(unquoted(text)) ?? { fault: 'must be true or false' };
}

export function readEntry(given: unknown): ProfileEntry {
  const flags: Record<string, string> = {};
  const faults = new Map<string, string>();
  for (const [key, value] of flattened(isObject(given) ? given : {})) {
    const flag = PROFILE_FLAGS.find(({ name }) => normalName(name) === normalName(key));
    if (flag === undefined) {
      const meant = suggestName(key, KEYS);
      const advice = meant === undefined ? '' : `; did you mean ${meant}?`;
      faults.set(`"${key}"`, `has the unknown key "${key}"${advice}`);
      continue;
    }
    const { name } = flag;
    const text = name in flags ? { fault: 'is set twice; remove one' } : textOf(flag, value);
    if (typeof text !== 'string') faults.set(name, `has a mistake: "${name}" ${text.fault}`);
    else if (text !== '') flags[name] = text;
  }
  if (!('endpoints' in flags || faults.has('endpoints')))
    faults.set('endpoints', 'needs "endpoints"');
  return { flags, faults };
}

/** Makes the paths absolute. A relative one starts at `directory`. */
export function withPathsFrom(directory: string, flags: Profile): Profile {
  const resolve = (text: string): string => {
    const literal = path.resolve(directory, text);
    if (existsAsWritten(literal)) return literal;
    const plain = unquoted(text);
    // The command that reads the file explains that variables are not expanded.
    if (plain.startsWith('$')) return plain;
    return plain.startsWith('~/')
      ? path.join(homedir(), plain.slice(2))
      : path.resolve(directory, plain);
  };
  const isFile = (key: string): boolean =>
    PROFILE_FLAGS.some((flag) => flag.name === key && isPath(flag));
  return Object.fromEntries(
    Object.entries(flags).map(([key, text]) => [key, isFile(key) ? resolve(text) : text]),
  );
}
