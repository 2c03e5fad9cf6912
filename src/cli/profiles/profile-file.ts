/**
 * The file that stores a user's profiles: for each cluster, the flags with which commands reach it.
 * It holds the paths of keys and tokens, and never their contents.
 */
import { mkdirSync, readFileSync, realpathSync, renameSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { decodeTextFile } from '../../net/tls/pem-text.js';
import { CLUSTER_OPTIONS, type OptionSpec } from '../../ops/terminal/command.js';
import { OptionError } from '../../ops/terminal/option-error.js';

/** The values of flags by their names. A switch is 'true'. */
export type Profile = Readonly<Record<string, string>>;

export interface Profiles {
  /** The name of the default profile. */
  current: string | null;
  readonly byName: Map<string, Profile>;
}

/** Selects no profile, even if there is a default. */
export const NO_PROFILE = 'none';

export const PROFILE_FLAGS: readonly OptionSpec[] = CLUSTER_OPTIONS.filter(
  ({ name }) => name !== 'profile' && name !== 'shard',
);

/** A service's user may have no home directory, or one that it cannot read. */
const ABSENT = ['ENOENT', 'ENOTDIR', 'EACCES', 'ERR_SYSTEM_ERROR'];

export function profilesPath(environment: NodeJS.ProcessEnv = process.env): string {
  const base = environment['XDG_CONFIG_HOME'] || path.join(homedir(), '.config');
  return path.join(base, 'holdfast', 'profiles.json');
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function checkProfile(file: string, name: string, given: unknown): Profile {
  if (!isObject(given) || typeof given['endpoints'] !== 'string') {
    throw new OptionError(file, `the profile ${name} needs "endpoints" as a string`);
  }
  for (const [key, value] of Object.entries(given)) {
    const flag = PROFILE_FLAGS.find((each) => each.name === key);
    if (flag === undefined) throw new OptionError(file, `${name} has the unknown key "${key}"`);
    if (typeof value !== 'string' && flag.kind !== 'flag') {
      throw new OptionError(file, `"${key}" of ${name} must be a string`);
    }
  }
  return Object.fromEntries(Object.entries(given).map(([key, value]) => [key, String(value)]));
}

/** Without a file there are no profiles. Throws OptionError for a damaged one. */
export function readProfiles(environment: NodeJS.ProcessEnv = process.env): Profiles {
  let stored: unknown;
  try {
    stored = JSON.parse(decodeTextFile(readFileSync(profilesPath(environment))).trim() || '{}');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (ABSENT.includes(code ?? '')) return { current: null, byName: new Map() };
    const cause = code === undefined ? 'is not valid JSON' : `cannot be read (${code})`;
    throw new OptionError(profilesPath(environment), `${cause}; correct or remove the file`);
  }
  const file = profilesPath(environment);
  const { current = null, profiles = {} } = isObject(stored) ? stored : { profiles: null };
  if (!isObject(profiles) || (current !== null && typeof current !== 'string')) {
    throw new OptionError(file, 'needs an object with "current" and "profiles"');
  }
  const entries = Object.entries(profiles);
  const byName = new Map(entries.map(([name, each]) => [name, checkProfile(file, name, each)]));
  return { current, byName };
}

/** Replaces the file in one step, so that a command never reads half of it. */
export function writeProfiles({ current, byName }: Profiles): void {
  const named = profilesPath();
  mkdirSync(path.dirname(named), { recursive: true, mode: 0o700 });
  // This fails for a file that could not be read, which must not be replaced.
  writeFileSync(named, '', { flag: 'a+', mode: 0o600 });
  const file = realpathSync(named);
  const text = JSON.stringify({ current, profiles: Object.fromEntries(byName) }, null, 2);
  writeFileSync(`${file}.${process.pid}`, `${text}\n`, { mode: 0o600, flush: true });
  renameSync(`${file}.${process.pid}`, file);
}

/** Throws an OptionError that lists the profiles if there is none of this name. */
export function profileNamed({ byName }: Profiles, option: string, name: string): Profile {
  const profile = byName.get(name);
  if (profile !== undefined) return profile;
  const names = [...byName.keys()].join(', ');
  const advice = names === '' ? 'create it with holdfast profile set' : `there are ${names}`;
  throw new OptionError(option, `there is no profile '${name}'; ${advice}`);
}
