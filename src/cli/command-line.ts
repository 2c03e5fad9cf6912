/**
 * Rewrites the command line into the form that the parser expects.
 *
 * It resolves aliases, moves options from before the command to after it, and inserts the `--`
 * in front of a command to run. That command and its arguments always remain the last words.
 */
import {
  CLUSTER_OPTIONS,
  type CommandSpec,
  JSON_OPTION,
  type OptionSpec,
} from '../ops/terminal/command.js';
import { OptionError } from '../ops/terminal/option-error.js';

/** Other spellings of commands. A command's own name always wins over these. */
const ALIASES: Readonly<Record<string, string>> = {
  version: '--version',
  members: 'member',
  policies: 'policy',
  'settings ls': 'settings get',
  'settings list': 'settings get',
};

/** Subcommand synonyms: `ls` is taken for `list` in every group that has a `list`. */
const SYNONYMS: Readonly<Record<string, string>> = { ls: 'list', list: 'ls', rm: 'remove' };

/** Likely guesses, matched against the first words, and what to use instead. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [
    /^(unlock|release|force-release|force-unlock|admin (unlock|release))(?= )/,
    'holdfast lock releases its lock when its command ends. To free a lock that somebody else ' +
      'holds, use holdfast admin force-release NAME --token N --reason TEXT',
  ],
  [/^(acquire|run|exec)(?= )/, 'use holdfast lock NAME -- COMMAND'],
  [/^(health|info|cluster|endpoint|nodes|leader)(?= )/, 'use holdfast status'],
  [/^(start|server|agent)(?= )/, 'use holdfast serve, or holdfast dev for a local cluster'],
  [/^(show|describe|inspect)(?= )/, 'use holdfast get NAME, or holdfast explain NAME'],
  [/^(up|down)grade(?= )/, 'use holdfast lease upgrade or holdfast lease downgrade'],
  [/^locks(?= )/, 'use holdfast ls'],
  [/^(sessions|session (ls|list))(?= )/, 'use holdfast admin ls sessions'],
  [/^(move-leader|transfer-leader)(?= )/, 'use holdfast transfer NODE'],
  [/^(user|role|token)(?= )/, 'use holdfast auth principal, auth role or auth token'],
  [/^(admin )?(end-)?grace(?= )/, 'use holdfast admin shorten-grace TIME'],
];

/** The error message for arguments that start with a likely guess at a command. */
export function adviceFor(args: readonly string[]): string | undefined {
  for (const [guess, advice] of ADVICE) {
    const [words] = guess.exec(`${args.join(' ')} `) ?? [];
    if (words !== undefined) return `unknown command '${words}': ${advice}`;
  }
  return undefined;
}

function lookUp(table: Readonly<Record<string, string>>, key: string): string | undefined {
  return Object.hasOwn(table, key) ? table[key] : undefined;
}

/** The number of arguments that the option at `at` spans; 0 if it is not in `options`. */
export function optionLength(
  args: readonly string[],
  at: number,
  options: readonly OptionSpec[],
): number {
  const arg = args[at] ?? '';
  const option = options.find(({ name }) => arg === `--${name}` || arg.startsWith(`--${name}=`));
  if (option === undefined) return 0;
  return option.kind === 'flag' || arg.includes('=') ? 1 : 2;
}

const IF_EMPTY = 'perhaps because a variable is empty';

/**
 * `lock -- -name -- command` has one `--` for the name and one for the command. Any other name is
 * refused there, because `lock $EMPTY -- sh job` would run `job` under the lock `sh`.
 */
function withNameAfterDashes(args: readonly string[], nameAt: number): readonly string[] {
  if (args[nameAt]?.startsWith('-') === false) {
    throw new OptionError('NAME', `is missing before --, ${IF_EMPTY}; write NAME -- COMMAND`);
  }
  return args[nameAt + 1] === '--' ? args.toSpliced(nameAt + 1, 1) : args;
}

/** `lock a --and $EMPTY -- job` would run the job under the second lock `--`. */
function checkValue(args: readonly string[], at: number, options: readonly OptionSpec[]): void {
  const [option = '', value] = args.slice(at);
  if (value !== '--' && optionLength(args, at + 1, [...options, JSON_OPTION]) === 0) return;
  const advice = `if you mean '${value}', write ${option}=${value}`;
  throw new OptionError(option, `is missing its value, ${IF_EMPTY}; ${advice}`);
}

/** `admin disable --prefix $EMPTY --literal` would disable the names that start with that flag. */
function checkPrefixValue({ options }: CommandSpec, args: readonly string[]): void {
  for (let at = 0; at < args.length && args[at] !== '--'; ) {
    const length = optionLength(args, at, options);
    if (length === 2 && args[at] === '--prefix') checkValue(args, at, options);
    at += Math.max(1, length);
  }
}

/** Inserts `--` before the first word of the command to run, unless one comes earlier. */
function withDashes(spec: CommandSpec, args: readonly string[]): readonly string[] {
  let operandsLeft = spec.arguments.findIndex(({ isVariadic }) => isVariadic === true);
  if (operandsLeft < 0) return args;
  for (let at = 0; at < args.length; ) {
    const arg = args[at] ?? '';
    if (arg === '--') return operandsLeft > 0 ? withNameAfterDashes(args, at + 1) : args;
    const isOption = arg.startsWith('-') && arg !== '-';
    if (!isOption && operandsLeft === 0) return args.toSpliced(at, 0, '--');
    if (arg === '') throw new OptionError('NAME', `is missing, ${IF_EMPTY}`);
    if (!isOption) operandsLeft -= 1;
    const length = optionLength(args, at, spec.options);
    if (length === 2) checkValue(args, at, spec.options);
    at += Math.max(1, length);
  }
  return args;
}

/** Lets `--data`, which names a data directory in `serve`, do so wherever `--folder` does. */
function withDataAsFolder({ options }: CommandSpec, given: readonly string[]): readonly string[] {
  if (!options.some(({ name }) => name === 'folder')) return given;
  const args = [...given];
  for (let at = 0; at < args.length; at += Math.max(1, optionLength(args, at, options))) {
    args[at] = args[at]?.replace(/^--data(?=$|=)/, '--folder') ?? '';
  }
  return args;
}

export interface CommandLine {
  /** The command that the arguments name, if any. */
  readonly spec: CommandSpec | undefined;
  /** The words of the command, or of the group that the arguments have reached. */
  readonly path: readonly string[];
  readonly args: readonly string[];
  /** Why the command must not run. `args` are then as they were given. */
  readonly refusal?: OptionError;
}

/** Arguments, split at the words that name a command or a group. */
interface SplitArguments {
  /** Those words, with aliases resolved. */
  readonly path: readonly string[];
  /** The options before and between them. */
  readonly leading: readonly string[];
  readonly rest: readonly string[];
}

/** Follows the arguments for as long as they match one of `paths`. */
export function findCommandPath(
  paths: readonly (readonly string[])[],
  given: readonly string[],
): SplitArguments {
  const rest = [...given];
  const leading: string[] = [];
  let path: string[] = [];
  const isKnown = (names: readonly string[]): boolean =>
    paths.some((each) => names.every((name, at) => each[at] === name));
  const hasSubcommands = (): boolean =>
    paths.some((each) => each.length > path.length && path.every((name, at) => each[at] === name));
  while (rest.length > 0 && hasSubcommands()) {
    const length = optionLength(rest, 0, [...CLUSTER_OPTIONS, JSON_OPTION]);
    if (length > rest.length) break;
    leading.push(...rest.splice(0, length));
    if (length > 0) continue;
    const named = [...path, rest[0] ?? ''];
    const synonym = [...path, lookUp(SYNONYMS, rest[0] ?? '') ?? ''];
    const next = [named, synonym].find(isKnown) ?? lookUp(ALIASES, named.join(' '))?.split(' ');
    if (next === undefined) break;
    path = next;
    rest.shift();
  }
  return { path, leading, rest };
}

/** Turns `help WORD…` into `WORD… --help`, or into the unknown command that it names. */
function withoutHelpWord(
  paths: readonly (readonly string[])[],
  given: readonly string[],
): readonly string[] {
  const [first, topic = 'help'] = given;
  if (first !== 'help' || topic === 'help' || topic.startsWith('-')) return given;
  const { path, rest } = findCommandPath(paths, given.slice(1));
  const isCommand = paths.some((each) => each.join(' ') === path.join(' '));
  return isCommand || rest.length === 0 ? [...path, '--help'] : [...path, ...rest];
}

export function arrangeArguments(
  commands: readonly CommandSpec[],
  given: readonly string[],
): CommandLine {
  const paths = commands.map((each) => each.path);
  const { path, leading, rest } = findCommandPath(paths, withoutHelpWord(paths, given));
  const spec = commands.find((each) => each.path.join(' ') === path.join(' '));
  // Without a command, the parser should complain about the unknown word, not about the options.
  if (spec === undefined) return { spec, path, args: [...path, ...rest, ...leading] };
  const args = withDataAsFolder(spec, [...leading, ...rest]);
  try {
    checkPrefixValue(spec, args);
    return { spec, path, args: [...path, ...withDashes(spec, args)] };
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    return { spec, path, args: [...path, ...args], refusal: error };
  }
}
