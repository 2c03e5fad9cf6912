/** `holdfast settings get|set`: reads and changes the replicated settings of a running cluster. */

import { SETTING_NAMES } from '../../client/access/settings.js';
import type { SettingValues } from '../../client/index.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { parseSetting } from '../../ops/terminal/flag-values.js';
import { nearestName } from '../../ops/terminal/nearest-name.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { formatTable } from '../../ops/terminal/output.js';
import { unquoted } from '../../views/shell-quote.js';
import { CHANGE_OPTIONS, changing, printChange, reading } from '../access/access-command.js';

function readName(text: string): keyof SettingValues {
  const name = SETTING_NAMES.find((each) => each === text);
  if (name !== undefined) return name;
  const near = nearestName(text, SETTING_NAMES);
  const advice = near === null ? `They are ${SETTING_NAMES.join(', ')}` : `Did you mean ${near}?`;
  throw new OptionError('NAME', `'${text}' is not a setting. ${advice}`);
}

/** The cluster checks the range. A setting in milliseconds needs no unit: its name has one. */
function readValue(name: string, text: string): string | number {
  if (name === 'tls' || name === 'encryption') return unquoted(text);
  return parseSetting(name, name, text, { least: 0, greatest: Number.MAX_SAFE_INTEGER });
}

function readChanges({ args }: CommandInput): Partial<SettingValues> {
  const isSpaced = args.length === 2 && !args.some((arg) => arg.includes('='));
  const changes: Record<string, string | number> = {};
  for (const pair of isSpaced ? [args.join('=')] : args) {
    const at = pair.indexOf('=');
    if (at < 0) throw new OptionError('NAME=VALUE', `'${pair}' has no value`);
    const name = readName(pair.slice(0, at));
    if (name in changes) throw new OptionError(name, 'is given twice');
    changes[name] = readValue(name, pair.slice(at + 1));
  }
  return changes;
}

async function get(input: CommandInput): Promise<number> {
  const names = input.args.map(readName);
  const all = await reading(input, (client, deadline) => client.settings.get(deadline));
  const shown = names.length === 0 ? Object.entries(all) : names.map((name) => [name, all[name]]);
  const rows = shown.map((pair) => pair.slice(names.length === 1 ? 1 : 0).map(String));
  input.output.result({ settings: Object.fromEntries(shown) }, formatTable(rows));
  return ExitCode.Ok;
}

async function set(input: CommandInput): Promise<number> {
  const settings = readChanges(input);
  const change = await changing(input, (client, why) => client.settings.set(settings, why));
  const done = Object.entries(settings).map(([name, value]) => `${name} is ${value}`);
  return printChange(input, change, { settings }, done.join(', '));
}

export const settingsCommands: readonly CommandSpec[] = [
  {
    path: ['settings', 'get'],
    scope: 'copy',
    summary: 'show the replicated settings',
    details: 'With one NAME it prints only the value. See docs/reference/constants.md.',
    arguments: [
      {
        name: 'NAME',
        summary: 'only these settings',
        isRequired: false,
        isList: true,
        choices: SETTING_NAMES,
      },
    ],
    options: CLUSTER_OPTIONS,
    examples: [
      { args: 'settings get', description: 'all settings' },
      { args: 'settings get leaseTtlMsDefault', description: 'one value, for a script' },
    ],
    run: get,
  },
  {
    path: ['settings', 'set'],
    scope: 'all',
    summary: 'change replicated settings, all or none',
    details:
      'One setting may also be given as NAME VALUE. A setting with Ms in its name takes ' +
      'milliseconds or a duration such as 30s. Existing leases keep their terms.',
    arguments: [
      {
        name: 'NAME=VALUE',
        summary: 'a change',
        isRequired: true,
        isList: true,
        choices: SETTING_NAMES.map((name) => `${name}=`),
      },
    ],
    options: CHANGE_OPTIONS,
    examples: [
      { args: 'settings set leaseTtlMsDefault=10s waitersPerLockMax=500', description: 'two' },
      { args: 'settings set tls required', description: 'refuse plain text from now on' },
    ],
    run: set,
  },
];
