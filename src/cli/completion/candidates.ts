/**
 * Finds the completions of a command line in the command table. The shells' scripts ask for them at
 * every Tab, so a saved script stays right after an upgrade.
 */
import { LOG_LEVELS } from '../../observe/log-level.js';
import {
  CLUSTER_OPTIONS,
  type CommandSpec,
  JSON_OPTION,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { toggle } from '../../ops/terminal/flag-rows.js';
import { SETTING_RANGES } from '../../schema/settings.js';
import { printable } from '../../views/shell-quote.js';
import { arrangeArguments, optionLength } from '../command-line.js';
import { GROUP_SUMMARIES } from '../help-groups.js';
import { ENDING_SIGNALS } from '../watchdog/signals.js';

/** The hidden command: `holdfast __complete -- WORD…`, where the last word is being typed. */
export const COMPLETE_WORD = '__complete';

type Candidate = readonly [word: string, description: string];

/** Paths are left to the shell, which knows about quoting, `~` and variables. */
type Offer = 'files' | 'directories' | readonly Candidate[];

const HELP: OptionSpec = toggle('help', 'print the help');
const VERSION: OptionSpec = { ...HELP, name: 'version', summary: 'print the version' };

function bare(words: readonly string[]): Candidate[] {
  return words.map((word) => [word, '']);
}

/** The values that a placeholder such as DIR or `auto|uws|node` stands for. */
function valuesOf(placeholder: string): Offer {
  if (placeholder === 'FILE' || placeholder === 'SINK') return 'files';
  if (placeholder === 'DIR') return 'directories';
  if (placeholder === 'SIGNAL') return bare(ENDING_SIGNALS.map((each) => each.slice('SIG'.length)));
  if (placeholder === 'LEVEL') return bare(LOG_LEVELS);
  if (placeholder === 'NAME=VALUE') return bare(Object.keys(SETTING_RANGES).map((n) => `${n}=`));
  return bare(placeholder.split('|').filter((word) => /^[a-z\d][a-z\d-]*$/.test(word)));
}

function subcommandsOf(commands: readonly CommandSpec[], path: readonly string[]): Candidate[] {
  const found = new Map<string, string>();
  for (const spec of commands) {
    const word = spec.path[path.length];
    if (word === undefined || path.some((each, at) => spec.path[at] !== each)) continue;
    if (found.has(word)) continue;
    found.set(word, GROUP_SUMMARIES[[...path, word].join(' ')] ?? spec.summary);
  }
  if (path.length === 0) found.set('help', 'print the help of a command');
  return [...found];
}

/** Counts the words that are no options, and finds the option whose value comes next. */
function scan(words: readonly string[], options: readonly OptionSpec[]) {
  let operands = 0;
  for (let at = 0; at < words.length; ) {
    const length = optionLength(words, at, options);
    if (at + length > words.length) {
      return { operands, open: options.find(({ name }) => words[at] === `--${name}`) };
    }
    if (length === 0 && !words[at]?.startsWith('-')) operands += 1;
    at += Math.max(1, length);
  }
  return { operands, open: undefined };
}

/** @param flag the option that the word starts with, as in `--to=`, or '' */
function offerFor(
  commands: readonly CommandSpec[],
  before: readonly string[],
  flag: string,
  isDashed: boolean,
): Offer {
  if (before.join(' ') === 'help') return subcommandsOf(commands, []);
  const { spec, path, args } = arrangeArguments(commands, before);
  const own = spec?.options ?? [...CLUSTER_OPTIONS, ...(path.length === 0 ? [VERSION] : [])];
  const options = [...own, JSON_OPTION, HELP];
  // The arguments also have a `--` once the command that `lock` runs has begun.
  if (args.includes('--')) return [];
  const { operands, open } = scan(before, options);
  if (open !== undefined) return valuesOf(open.value);
  if (flag !== '') return valuesOf(options.find(({ name }) => flag === `--${name}=`)?.value ?? '');
  if (isDashed) return options.map(({ name, summary }) => [`--${name}`, summary]);
  const position = operands - path.length;
  const last = spec?.arguments.at(-1);
  const argument = spec?.arguments[position] ?? (last?.isList === true ? last : undefined);
  if (argument !== undefined) {
    return argument.choices === undefined ? valuesOf(argument.name) : bare(argument.choices);
  }
  return position === 0 ? subcommandsOf(commands, path) : [];
}

/**
 * The answer to a script. Its first line is `words`, `files` or `directories`, and each further one
 * a word, a tab and a description. For `--flag=value` the words complete only the value.
 */
export function completionLines(
  commands: readonly CommandSpec[],
  words: readonly string[],
): string {
  const word = words.at(-1) ?? '';
  const [flag = ''] = /^--[^=]+=/.exec(word) ?? [];
  const offer = offerFor(commands, words.slice(0, -1), flag, word.startsWith('-'));
  if (typeof offer === 'string') return `${offer}\n`;
  const typed = word.slice(flag.length);
  // After `NAME=` comes a free value, and bash would insert the name a second time.
  const matching = typed.includes('=') ? [] : offer.filter(([each]) => each.startsWith(typed));
  return `words\n${matching.map((each) => `${each.map(printable).join('\t')}\n`).join('')}`;
}
