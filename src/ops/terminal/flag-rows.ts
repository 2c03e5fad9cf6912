/**
 * Declares a flag in one row: its name, the type of its value, its default and its help. A row is
 * an OptionSpec that can also read its value:
 *
 *     const NODES = defaulted('nodes', whole(1, 9), '5', 'how many nodes to start');
 *     const count: number = NODES.read(input);
 */
import { MIB } from '../../collections/units.js';
import { formatSize } from '../../views/format.js';
import type { Endpoint } from '../../wire/client/transport.js';
import type { CommandInput, OptionSpec } from './command.js';
import { parseDuration } from './duration.js';
import { DURATION, type Measure, parseEndpoint, parseMeasured, parseWhole } from './flag-values.js';
import { OptionError, type OptionErrors } from './option-error.js';
import { bytesOf } from './size.js';

/** The flags as they were given. */
export type FlagInput = Pick<CommandInput, 'text' | 'list' | 'flag'>;

export interface ValueType<Value> {
  /** Stands for the value in the help. */
  readonly placeholder: string;
  /** Throws an OptionError that names `option`. */
  parse(option: string, text: string): Value;
}

export interface FlagRow<Value> extends OptionSpec {
  /** A wrong value throws OptionError. With `errors`, it is added there and counts as absent. */
  read(input: FlagInput, errors?: OptionErrors): Value;
}

export type FlagValues<Rows> = {
  readonly [Key in keyof Rows]: Rows[Key] extends FlagRow<infer Value> ? Value : never;
};

export function requiredOption(input: FlagInput, name: string): string {
  const text = input.text(name);
  if (text === undefined || text === '') throw new OptionError(`--${name}`, 'is required');
  return text;
}

export function anyText(placeholder: string): ValueType<string> {
  return { placeholder, parse: (_option, text) => text };
}

/** A whole number from `least` to `greatest`. */
export function whole(least: number, greatest: number): ValueType<number> {
  return { placeholder: 'N', parse: (option, text) => parseWhole(option, text, least, greatest) };
}

/** A whole number of `unitMs`, or a duration such as 10s. It is read as milliseconds. */
export function timeIn(unitMs: number, ...range: [number, number]): ValueType<number> {
  return {
    placeholder: 'N',
    parse: (option, text) => parseMeasured(option, text, range, DURATION, unitMs),
  };
}

const SIZE: Measure = { read: bytesOf, example: 'a size in that range, such as 10MB or 1GiB' };

/** A whole number of MiB, or a size such as 10MB. It is read as bytes. */
export function mebibytes(...range: [number, number]): ValueType<number> {
  return {
    placeholder: 'N',
    parse: (option, text) => parseMeasured(option, text, range, SIZE, MIB),
  };
}

/** A size of at least `least` bytes. A number without a unit counts bytes. */
export function sizeFrom(least: number): ValueType<number> {
  const parse = (option: string, text: string): number => {
    const bytes = bytesOf(/^\d+$/.test(text) ? `${text}B` : text);
    if (bytes >= least && Number.isSafeInteger(bytes)) return bytes;
    const wanted = `a size of at least ${formatSize(least)}, such as 2GiB or 4GB`;
    throw new OptionError(option, `give ${wanted}, not '${text}'`);
  };
  return { placeholder: 'SIZE', parse };
}

export function oneOf<const Word extends string>(
  words: readonly Word[],
  placeholder: string = words.join('|'),
): ValueType<Word> {
  const parse = (option: string, text: string): Word => {
    const word = words.find((each) => each === text);
    if (word !== undefined) return word;
    throw new OptionError(option, `give one of ${words.join(', ')}, not '${text}'`);
  };
  return { placeholder, parse };
}

export const FILE: ValueType<string> = anyText('FILE');
export const DIR: ValueType<string> = anyText('DIR');
/** A duration, read as milliseconds. */
export const TIME: ValueType<number> = { placeholder: 'TIME', parse: parseDuration };
export const ADDRESS: ValueType<Endpoint> = { placeholder: 'HOST:PORT', parse: parseEndpoint };

/** A flag without a value. */
export function toggle(name: string, summary: string): FlagRow<boolean> {
  return { name, kind: 'flag', value: '', summary, read: (input) => input.flag(name) };
}

/** A flag that may be absent. `defaultText` tells the reader of the help what happens then. */
export function optional<Value>(
  name: string,
  type: ValueType<Value>,
  summary: string,
  defaultText?: string,
): FlagRow<Value | undefined> {
  const read = (input: FlagInput, errors?: OptionErrors): Value | undefined => {
    const text = input.text(name);
    if (text === undefined) return undefined;
    const parse = (): Value => type.parse(`--${name}`, text);
    return errors === undefined ? parse() : errors.check(parse);
  };
  const row = { name, kind: 'text', value: type.placeholder, summary, read } as const;
  return defaultText ? { ...row, defaultText } : row;
}

/** A flag with a default, which is written as a user would give it. */
export function defaulted<Value>(
  name: string,
  type: ValueType<Value>,
  byDefault: string | number,
  summary: string,
): FlagRow<Value> {
  const row = optional(name, type, summary, String(byDefault));
  const value = type.parse(`--${name}`, String(byDefault));
  return { ...row, read: (input, errors) => row.read(input, errors) ?? value };
}

/** A flag that may be given any number of times. */
export function repeated<Value>(
  name: string,
  type: ValueType<Value>,
  summary: string,
): FlagRow<Value[]> {
  const parse = (text: string): Value => type.parse(`--${name}`, text);
  const read = (input: FlagInput, errors?: OptionErrors): Value[] =>
    errors?.checkEach(input.list(name), parse) ?? input.list(name).map(parse);
  return { name, kind: 'list', value: type.placeholder, summary, read };
}

/** The value of each row, under the row's key. */
export function readFlags<Rows extends Record<string, FlagRow<unknown>>>(
  rows: Rows,
  input: FlagInput,
  errors?: OptionErrors,
): FlagValues<Rows> {
  const entries = Object.entries(rows).map(([key, row]) => [key, row.read(input, errors)]);
  return Object.fromEntries(entries) as FlagValues<Rows>;
}
