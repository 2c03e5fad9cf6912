/** `holdfast profile set|use|list|remove`: stores the flags that reach a cluster under a name. */
import { statSync } from 'node:fs';
import path from 'node:path';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { TOKEN_FLAGS } from '../../ops/cluster/credentials.js';
import type { ArgumentSpec, CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { formatTable } from '../../ops/terminal/output.js';
import { typedPath, unquoted } from '../../ops/terminal/typed-value.js';
import {
  NO_PROFILE,
  PROFILE_FLAGS,
  type Profile,
  profileNamed,
  profilesPath,
  readProfiles,
  writeProfiles,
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

async function set(input: CommandInput): Promise<number> {
  const [name = ''] = input.args;
  if (!/^[A-Za-z0-9][\w.-]{0,63}$/.test(name) || name === NO_PROFILE) {
    const wanted = `up to 64 of A-Z a-z 0-9 . _ -, other than ${NO_PROFILE}`;
    throw new OptionError('NAME', `give ${wanted}, not '${name}'`);
  }
  const profiles = readProfiles();
  const profile = changed(profiles.byName.get(name) ?? {}, input);
  if (profile['endpoints'] === undefined) throw new OptionError('--endpoints', 'is required');
  if (TOKEN_FLAGS.every((flag) => flag in profile)) {
    throw new OptionError('--auth-token-command', 'give either this or --auth-token-file');
  }
  // This checks the values as a later command will. The token command may work only elsewhere.
  const checked: Profile = Object.fromEntries(
    Object.entries(profile).filter(([key]) => key !== 'auth-token-command'),
  );
  readClusterOptions({ ...input, text: (key) => checked[key] }, {});
  profiles.byName.set(name, profile);
  writeProfiles(profiles);
  const line = `stored the profile ${name} in ${profilesPath()}`;
  input.output.result({ name, flags: profile }, [line]);
  return ExitCode.Ok;
}

async function use({ args: [name = ''], output }: CommandInput): Promise<number> {
  const profiles = readProfiles();
  const profile = name === NO_PROFILE ? null : profileNamed(profiles, 'NAME', name);
  const current = profile && name;
  writeProfiles({ ...profiles, current });
  const line = profile
    ? `commands now use ${name}, at ${profile['endpoints']}`
    : 'no default profile';
  output.result({ current }, [line]);
  const variable = ['HOLDFAST_PROFILE', 'HOLDFAST_ENDPOINTS'].find((each) => process.env[each]);
  if (variable !== undefined) output.note(`${variable} is set in this shell, and overrides that`);
  return ExitCode.Ok;
}

async function list({ output }: CommandInput): Promise<number> {
  const { current, byName } = readProfiles();
  const rows = [...byName].flatMap(([name, flags]) =>
    Object.entries(flags).map(([key, value], at) => {
      const title = name === current ? `${name} (default)` : name;
      return [at === 0 ? title : '', `--${key}`, value];
    }),
  );
  const profiles = [...byName].map(([name, flags]) => ({ name, flags }));
  const none = ['no profiles; create one with holdfast profile set'];
  output.result({ current, profiles }, rows.length === 0 ? none : formatTable(rows));
  return ExitCode.Ok;
}

async function remove({ args: [name = ''], output }: CommandInput): Promise<number> {
  const profiles = readProfiles();
  profileNamed(profiles, 'NAME', name);
  profiles.byName.delete(name);
  writeProfiles({ ...profiles, current: profiles.current === name ? null : profiles.current });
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
