/** `holdfast profile set|use|list|remove`: stores the flags that reach a cluster under a name. */

import { statSync } from 'node:fs';
import path from 'node:path';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { TOKEN_FLAGS } from '../../ops/cluster/credentials.js';
import type {
  ArgumentSpec,
  CommandInput,
  CommandSpec,
  Output,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { formatTable } from '../../ops/terminal/output.js';
import { typedPath } from '../../ops/terminal/typed-value.js';
import { unquoted } from '../../views/shell-quote.js';
import { editProfiles } from '../profiles/profile-edit.js';
import {
  PROFILE_FLAGS,
  type Profile,
  readEntry,
  withPathsFrom,
} from '../profiles/profile-entry.js';
import {
  checkProfileName,
  defaultNameOf,
  NO_PROFILE,
  profileNamed,
  profilesPath,
  readProfiles,
  storedProfile,
} from '../profiles/profile-file.js';

const NAME: ArgumentSpec = { name: 'NAME', summary: 'the name of the profile', isRequired: true };

/** The stored values with the given ones. An empty value removes a flag. */
function changed(before: Profile, input: CommandInput): Profile {
  const hasToken = TOKEN_FLAGS.some((flag) => input.text(flag));
  const isReplaced = (name: string): boolean => hasToken && TOKEN_FLAGS.includes(name);
  const entries = PROFILE_FLAGS.map(({ name, kind, value }) => {
    if (kind === 'flag') return [name, input.flag(name) ? 'true' : before[name]];
    const text = input.text(name);
    if (!text) return [name, text ?? (isReplaced(name) ? undefined : before[name])];
    if (value === 'CMD') return [name, text.trim()];
    if (value !== 'FILE') return [name, unquoted(text)];
    const file = path.resolve(typedPath(`--${name}`, text));
    if (statSync(file, { throwIfNoEntry: false })?.isFile()) return [name, file];
    throw new OptionError(`--${name}`, 'give the path of a file that exists');
  });
  return Object.fromEntries(entries.filter(([, value]) => value));
}

/** Checks the values as a later command will. The token command may work only somewhere else. */
function check(profile: Profile, input: CommandInput): void {
  if (profile['endpoints'] === undefined) throw new OptionError('--endpoints', 'is required');
  const { 'auth-token-command': command, ...checked } = profile;
  if (command !== undefined && 'auth-token-file' in checked) {
    throw new OptionError('--auth-token-command', 'give either this or --auth-token-file');
  }
  readClusterOptions({ ...input, text: (key) => checked[key] }, {});
}

async function set(input: CommandInput): Promise<number> {
  const [name = ''] = input.args;
  checkProfileName('NAME', name);
  const flags = await editProfiles(input.output, ({ file, byName }) => {
    const before = readEntry(byName.get(name) ?? {});
    const isGiven = (key: string): boolean => input.text(key) !== undefined || input.flag(key);
    const [, fault] =
      [...before.faults].find(([key]) => key !== 'endpoints' && !isGiven(key)) ?? [];
    if (fault !== undefined) throw new OptionError(file, `the profile ${name} ${fault}`);
    const written = changed(before.flags, input);
    const profile = withPathsFrom(path.dirname(file), written);
    check(profile, input);
    byName.set(name, written);
    return profile;
  });
  input.output.result({ name, flags }, [`stored the profile ${name} in ${profilesPath()}`]);
  return ExitCode.Ok;
}

async function use({ args: [name = ''], output }: CommandInput): Promise<number> {
  const profile = await editProfiles(output, (profiles) => {
    profiles.current = name === NO_PROFILE ? null : name;
    return name === NO_PROFILE ? null : profileNamed(profiles, 'NAME', name);
  });
  const line = profile
    ? `commands now use ${name}, at ${profile['endpoints']}`
    : 'no default profile';
  output.result({ current: profile && name }, [line]);
  const variable = ['HOLDFAST_PROFILE', 'HOLDFAST_ENDPOINTS'].find((each) => process.env[each]);
  if (variable !== undefined) output.note(`${variable} is set in this shell, and overrides that`);
  return ExitCode.Ok;
}

/** Prints a mistake as a note, and returns null for it. */
function orNote<Result>(output: Output, read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    output.note(error.message);
    return null;
  }
}

async function list({ output }: CommandInput): Promise<number> {
  const stored = readProfiles();
  const current = orNote(output, () => defaultNameOf(stored));
  if (current !== null) orNote(output, () => storedProfile(stored, 'the default profile', current));
  const profiles = [...stored.byName].map(([name, given]) => {
    const { flags, faults } = readEntry(given);
    for (const fault of faults.values()) output.note(`the profile ${name} ${fault}`);
    return { name, flags: withPathsFrom(path.dirname(stored.file), flags) };
  });
  const rows = profiles.flatMap(({ name, flags }) =>
    Object.entries(flags).map(([key, value], at) => {
      const title = name === current ? `${name} (default)` : name;
      return [at === 0 ? title : '', `--${key}`, value];
    }),
  );
  const none = ['no profiles; create one with holdfast profile set'];
  output.result({ current, profiles }, profiles.length === 0 ? none : formatTable(rows));
  return ExitCode.Ok;
}

async function remove({ args: [name = ''], output }: CommandInput): Promise<number> {
  await editProfiles(output, (profiles) => {
    storedProfile(profiles, 'NAME', name);
    profiles.byName.delete(name);
    if (String(profiles.current).trim() === name) profiles.current = null;
  });
  output.result({ name }, [`removed the profile ${name}`]);
  return ExitCode.Ok;
}

export const profileCommands: readonly CommandSpec[] = [
  {
    path: ['profile', 'set'],
    scope: 'local',
    summary: 'create or change a profile',
    details:
      'A profile keeps the flags that are not given, and an empty value removes one. It stores ' +
      'the paths of files, so a renewed certificate or token needs no change. The file is ' +
      'holdfast/profiles.json in XDG_CONFIG_HOME, by default ~/.config.',
    arguments: [NAME],
    options: PROFILE_FLAGS.map(({ name, kind, value, summary }) => {
      return { name, kind, value, summary: summary.replace(/ \(or .*\)/, '') };
    }),
    examples: [
      {
        args: 'profile set prod --endpoints db-1:7401,db-2:7401 --tls-ca ca.crt',
        description: 'then give --profile prod to any command',
      },
    ],
    run: set,
  },
  {
    path: ['profile', 'use'],
    scope: 'local',
    summary: 'make a profile the default',
    arguments: [{ ...NAME, summary: `a profile, or ${NO_PROFILE}` }],
    options: [],
    examples: [{ args: 'profile use prod', description: 'for all shells of this user' }],
    run: use,
  },
  {
    path: ['profile', 'list'],
    scope: 'local',
    summary: 'list the profiles with their flags',
    arguments: [],
    options: [],
    examples: [{ args: 'profile list', description: 'see which one is the default' }],
    run: list,
  },
  {
    path: ['profile', 'remove'],
    scope: 'local',
    summary: 'remove a profile',
    arguments: [NAME],
    options: [],
    examples: [{ args: 'profile remove staging', description: 'its files are kept' }],
    run: remove,
  },
];
