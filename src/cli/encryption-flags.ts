/** The flags and environment variables that name master keys, for `serve` and offline commands. */

import type { CommandInput, OptionSpec } from '../ops/terminal/command.js';
import { anyText, FILE, optional, repeated } from '../ops/terminal/flag-rows.js';
import { OptionError } from '../ops/terminal/option-error.js';
import { typedPath } from '../ops/terminal/typed-value.js';
import {
  type KeySource,
  type KeySources,
  readMasterKeys,
} from '../storage/encryption/key-source.js';
import type { MasterKeys } from '../storage/encryption/master-key.js';

const CURRENT = 'encryption-key';
const PREVIOUS = 'previous-encryption-key';
const KINDS = ['file', 'command'] as const;

/** The environment variable of a flag. */
export function variableOf(flag: string): string {
  return `HOLDFAST_${flag.toUpperCase().replaceAll('-', '_')}`;
}

/** The flag as the help shows it, with its environment variable. */
export function withVariable(flag: OptionSpec): OptionSpec {
  return { ...flag, summary: `${flag.summary} (or ${variableOf(flag.name)})` };
}

const CMD = anyText('CMD');

export const KEY_ROWS = {
  keyFile: optional(`${CURRENT}-file`, FILE, 'the master key for data at rest'),
  keyCommand: optional(`${CURRENT}-command`, CMD, 'a shell command that prints that key'),
  previousKeyFiles: repeated(
    `${PREVIOUS}-file`,
    FILE,
    'an earlier master key, to read with; may be repeated',
  ),
  previousKeyCommands: repeated(
    `${PREVIOUS}-command`,
    CMD,
    'a shell command that prints an earlier key',
  ),
};

export const KEY_FLAGS: OptionSpec[] = [KEY_ROWS.keyFile, KEY_ROWS.keyCommand].map(withVariable);
export const ENCRYPTION_FLAGS: OptionSpec[] = Object.values(KEY_ROWS).map(withVariable);

/** The sources that the flags of `stem` name, or without any, those of its variables. */
function sourcesOf(stem: string, valuesOf: (flag: string) => readonly string[]): KeySource[] {
  const flagged = KINDS.flatMap((kind) => {
    const origin = `--${stem}-${kind}`;
    const values = valuesOf(`${stem}-${kind}`);
    // An unset shell variable must not turn encryption off.
    if (values.includes('')) throw new OptionError(origin, 'is empty');
    return values.map((value) => ({ kind, value, origin }));
  });
  if (flagged.length > 0) return flagged;
  return KINDS.flatMap((kind) => {
    const origin = variableOf(`${stem}-${kind}`);
    const given = process.env[origin]?.trim() ?? '';
    const value = kind === 'file' ? typedPath(origin, given) : given;
    return value === '' ? [] : [{ kind, value, origin }];
  });
}

/** Null if no key is named. Throws OptionError. */
export function combineKeySources(
  read: (stem: string, kinds: typeof KINDS) => readonly KeySource[],
): KeySources | null {
  const [current, other] = read(CURRENT, KINDS);
  const previous = read(PREVIOUS, KINDS);
  if (current === undefined) {
    if (previous[0] === undefined) return null;
    const advice = `give the current key too, with --${CURRENT}-file or --${CURRENT}-command`;
    throw new OptionError(previous[0].origin, advice);
  }
  if (other !== undefined) throw new OptionError(other.origin, `conflicts with ${current.origin}`);
  return { current, previous };
}

/** Null if no key is named. Rejects with OptionError, or with LogError KEY_UNUSABLE. */
export async function readKeyFlags(input: CommandInput): Promise<MasterKeys | null> {
  const valuesOf = (flag: string): readonly string[] =>
    flag.startsWith(PREVIOUS) ? input.list(flag) : [input.text(flag) ?? []].flat();
  return readMasterKeys(combineKeySources((stem) => sourcesOf(stem, valuesOf)));
}
