/** The values of `serve`'s flags as a user gave them, each with its source, and their spellings. */

import type { OptionSpec } from '../../ops/terminal/command.js';
import type { FlagInput } from '../../ops/terminal/flag-rows.js';
import { nearestName } from '../../ops/terminal/nearest-name.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { inDigits, typedPath } from '../../ops/terminal/typed-value.js';
import { unquoted } from '../../views/shell-quote.js';

/** A value, or one element of a list. A switch is 'true' or 'false'. */
export interface Given {
  readonly text: string;
  /** `--flag`, the variable's name, or `FILE:LINE`. */
  readonly source: string;
}

/** The values from one kind of source, by flag name. */
export type Layer = Map<string, readonly Given[]>;

export interface Problem {
  /** The flag, with its dashes. */
  readonly option: string;
  /** As in Given; '' if the problem is that a value is missing. */
  readonly source: string;
  /** Begins with the source. */
  readonly message: string;
}

/** `name` is a flag without its dashes, and may be followed by the name of a setting. */
export function problemOf(name: string, source: string, reason: string): Problem {
  const option = `--${name}`;
  const isFlag = source === '' || source.startsWith('--');
  const isVariable = /^[A-Z_]+$/.test(source);
  const place = isVariable ? name.replace(/^\S+/, source) : `${source}: ${name}`;
  return { option, source, message: `${isFlag ? option : place}: ${reason}` };
}

/** Makes node-id, node_id, nodeId and NODE_ID equal. */
export function normalName(name: string): string {
  return name.toLowerCase().replace(/[-_. ]/g, '');
}

/** The one of `names` that `typed` probably misspells. */
export function suggestName(typed: string, names: readonly string[]): string | undefined {
  const normal = normalName(typed);
  // The first wins a tie, and a wrong letter is likelier than an extra one: peerz means peers.
  const longestFirst = names.map(normalName).sort((left, right) => right.length - left.length);
  const nearest = nearestName(normal, longestFirst);
  const letters = (text: string): string => [...text].sort().join('');
  return (
    names.find((name) => letters(normalName(name)) === letters(normal)) ??
    names.find((name) => normalName(name) === nearest)
  );
}

/** 'true' or 'false'; undefined for any other text. */
export function switchOf(text: string): string | undefined {
  if (/^(true|yes|on|1)$/i.test(text)) return 'true';
  return /^(false|no|off|0)$/i.test(text) ? 'false' : undefined;
}

export function isPath({ value }: OptionSpec): boolean {
  return value === 'FILE' || value === 'DIR';
}

export function isMemberList({ value }: OptionSpec): boolean {
  return value.startsWith('ID=');
}

/** The elements of a list in one text. A path or a command is never split. */
export function splitList(flag: OptionSpec, text: string): string[] {
  const isSplit = isMemberList(flag) || (flag.kind === 'list' && !isPath(flag));
  if (!isSplit || flag.value === 'CMD') return [text];
  return text
    .replace(/\s*=\s*/g, '=')
    .split(/[\s,]+/)
    .map(unquoted)
    .filter((item) => item !== '');
}

/** A value without quotes around it, and a number in digits. A command is left to the shell. */
export function plainText(flag: OptionSpec, text: string): string {
  if (flag.value === 'CMD') return text;
  return /^(N|SIZE)$/.test(flag.value) ? inDigits(unquoted(text)) : unquoted(text);
}

/** What the text of a flag or a variable means; undefined after a problem. */
export function readTyped(
  flag: OptionSpec,
  { text, source }: Given,
  problems: Problem[],
): string | undefined {
  try {
    return isPath(flag) ? typedPath(source, text) : plainText(flag, text);
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    problems.push(problemOf(flag.name, source, error.reason));
    return undefined;
  }
}

/** The values in effect, by flag name. */
export class GivenValues implements FlagInput {
  constructor(private readonly values: Layer) {}

  all(name: string): readonly Given[] {
    return this.values.get(name) ?? [];
  }

  list(name: string): string[] {
    return this.all(name).map(({ text }) => text);
  }

  /** The members of a list in a file are joined, as they would be on the command line. */
  text(name: string): string | undefined {
    return this.all(name).length === 0 ? undefined : this.list(name).join(',');
  }

  flag(name: string): boolean {
    return this.all(name)[0]?.text === 'true';
  }
}
