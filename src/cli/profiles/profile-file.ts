/**
 * Reads the file that stores a user's profiles: for each cluster, the flags with which commands
 * reach it. It holds the paths of keys and tokens, and never their contents.
 *
 * A mistake in one profile stops only the commands that would use it. A default that names no
 * profile stops those that name neither a profile nor endpoints. A file that cannot be read or
 * parsed stops all but those that name only endpoints, and one that is not UTF-8 stops those too.
 * Nothing stops a command with `--profile none`.
 */

import fs from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { decodeText, NotUtf8 } from '../../collections/text-file.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { readSmallFile, whyUnreadable } from '../../storage/small-file.js';
import { type ConfigEntry, type ConfigNode, parseConfig } from '../serve/config-file.js';
import { normalName, suggestName } from '../serve/given.js';
import { isObject, type Profile, readEntry, withPathsFrom } from './profile-entry.js';

/** The file's contents. Values stay unparsed, so that an edit keeps the other profiles intact. */
export interface Profiles {
  /** '' if the user has no home directory. */
  readonly file: string;
  /** The name of the default profile. Read it with defaultNameOf. */
  current: unknown;
  readonly byName: Map<string, unknown>;
  /** The other members of the file. */
  readonly others: Readonly<Record<string, unknown>>;
  /** False if writing the file as JSON would drop its comments or its layout. */
  readonly isPlainJson: boolean;
}

/** Selects no profile, even if there is a default. */
export const NO_PROFILE = 'none';

/** Throws OptionError unless a new profile may have this name. */
export function checkProfileName(option: string, name: string): void {
  if (/^[A-Za-z0-9][\w.-]{0,63}$/.test(name) && name !== NO_PROFILE) return;
  const wanted = `up to 64 of A-Z a-z 0-9 . _ -, other than ${NO_PROFILE}`;
  throw new OptionError(option, `give ${wanted}, not '${name}'`);
}

export function profilesPath(environment: NodeJS.ProcessEnv = process.env): string {
  const base = environment['XDG_CONFIG_HOME'] || path.join(homedir(), '.config');
  return path.resolve(base, 'holdfast', 'profiles.json');
}

/**
 * True if a directory above the file belongs to somebody else altogether, as the home directory
 * that a service inherits from root. The file may not even exist then.
 */
function isBehindForeignDirectory(file: string): boolean {
  let closed = path.dirname(file);
  if (fs.existsSync(closed)) return false;
  while (!fs.existsSync(closed)) closed = path.dirname(closed);
  return [closed, path.dirname(closed)].every(
    (directory) => fs.statSync(directory).uid !== process.getuid?.(),
  );
}

/** This error stops even a command with --endpoints, because the file may turn TLS on for them. */
export class ProfilesNotUtf8 extends OptionError {}

/** Empty if there is no file. */
function readText(file: string): string {
  try {
    return decodeText(readSmallFile(file));
  } catch (error) {
    if (error instanceof NotUtf8) throw new ProfilesNotUtf8(file, error.message);
    const { code } = error as NodeJS.ErrnoException;
    const isAbsent =
      code === 'ENOTDIR' ||
      (code === 'ENOENT' && fs.lstatSync(file, { throwIfNoEntry: false }) === undefined) ||
      (code === 'EACCES' && isBehindForeignDirectory(file));
    if (isAbsent) return '';
    const advice =
      code === 'EACCES'
        ? 'check the owner and mode of it and its directories'
        : 'correct or remove it';
    throw new OptionError(file, `cannot be read (${whyUnreadable(error)}); ${advice}`);
  }
}

function objectOf(entries: readonly ConfigEntry[]): Record<string, unknown> {
  const plain = (node: ConfigNode): unknown => {
    if (node.kind === 'text') return node.text;
    return node.kind === 'list' ? node.items.map(plain) : objectOf(node.entries);
  };
  return Object.fromEntries(entries.map(({ key, value }) => [key, plain(value)]));
}

/** Every command reads the file, so the YAML parser is loaded only for one that needs it. */
function parse(file: string, text: string): { stored: unknown; isPlainJson: boolean } {
  try {
    return { stored: JSON.parse(text.trim() || '{}'), isPlainJson: true };
  } catch {
    const entries = parseConfig(text, (line, reason) => {
      throw new OptionError(`${file}:${line}`, `is not valid JSON or YAML: ${reason}`);
    });
    return { stored: objectOf(entries ?? []), isPlainJson: false };
  }
}

function pathIfAny(environment: NodeJS.ProcessEnv): string {
  try {
    return profilesPath(environment);
  } catch {
    return ''; // a service's user may have no home directory
  }
}

/** Without a file there are no profiles. Throws OptionError if the file as a whole is unusable. */
export function readProfiles(environment: NodeJS.ProcessEnv = process.env): Profiles {
  const file = pathIfAny(environment);
  const { stored, isPlainJson } = parse(file, file === '' ? '' : readText(file));
  const others = { ...Object(stored) };
  const take = (name: string): unknown => {
    const key = [name, ...Object.keys(others)].find(
      (each) => each in others && normalName(each) === name,
    );
    const { [key ?? name]: value = null } = others;
    delete others[key ?? name];
    return value;
  };
  const [current, profiles] = [take('current'), take('profiles') || {}];
  if (!isObject(stored) || !isObject(profiles)) {
    throw new OptionError(file, 'needs an object with "current" and "profiles"');
  }
  return { file, current, byName: new Map(Object.entries(profiles)), others, isPlainJson };
}

/** Null for none. Throws OptionError if the file seems meant to name one, but does not. */
export function defaultNameOf({ file, current, others }: Profiles): string | null {
  if (current !== null && typeof current === 'object') {
    throw new OptionError(file, '"current" must be the name of a profile');
  }
  const name = String(current ?? '').trim();
  if (name !== '') return name === NO_PROFILE ? null : name;
  const misspelt = Object.keys(others).find((key) => suggestName(key, ['current', 'default']));
  if (misspelt === undefined) return null;
  throw new OptionError(file, `has the unknown key "${misspelt}"; did you mean current?`);
}

/** The profile as it was written. Throws an OptionError that lists the profiles if it is absent. */
export function storedProfile({ byName }: Profiles, option: string, name: string): unknown {
  if (byName.has(name)) return byName.get(name);
  const names = [...byName.keys()].join(', ');
  const advice = names === '' ? 'create it with holdfast profile set' : `there are ${names}`;
  throw new OptionError(option, `there is no profile '${name}'; ${advice}`);
}

/** Throws OptionError if the profile is absent or has a mistake. */
export function profileNamed(profiles: Profiles, option: string, name: string): Profile {
  const { flags, faults } = readEntry(storedProfile(profiles, option, name));
  const [fault] = faults.values();
  if (fault !== undefined) throw new OptionError(profiles.file, `the profile ${name} ${fault}`);
  return withPathsFrom(path.dirname(profiles.file), flags);
}
