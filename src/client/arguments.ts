/**
 * Checks of the arguments that many calls share: option objects, flags, counts and signals.
 *
 * Callers may pass anything, so no check relies on a declared type. Each one throws BAD_REQUEST
 * with the given value and the wanted one, before anything is sent.
 */

import { defaultRangeNote } from '../views/range-message.js';
import { printableJson } from '../views/shell-quote.js';
import { badRequest } from './errors.js';
import { optionOfField } from './field-options.js';

const SHOWN_CHARACTERS_MAX = 80;

/** A value in a message; strings in quotes, so that '5' is not taken for 5. Never throws. */
export function shown(value: unknown): string {
  switch (typeof value) {
    case 'string': {
      const isLong = value.length > SHOWN_CHARACTERS_MAX;
      return printableJson(isLong ? `${value.slice(0, SHOWN_CHARACTERS_MAX)}…` : value);
    }
    case 'object':
      return value === null ? 'null' : 'an object';
    case 'function':
      return 'a function';
    case 'bigint':
      return `${value}n`;
    default:
      return String(value);
  }
}

/**
 * A copy of `options` with known names only: a mistyped name would silently have no effect. The
 * caller cannot change the copy after the checks. Throws BAD_REQUEST `options`.
 *
 * @param call as the caller wrote it: `acquire`.
 * @param names every option of the call.
 */
export function checkOptions<Options extends object>(
  call: string,
  options: Options | undefined,
  names: readonly string[],
): Partial<Options> {
  if (options === undefined) return {};
  if (typeof options !== 'object' || options === null) {
    const given = options === null ? 'null' : typeof options;
    throw badRequest('options', `${call}: options is ${given}, wanted an object`);
  }
  const copy: Record<string, unknown> = {};
  let problem: string | undefined;
  try {
    const keys = Object.keys(options);
    const unknown = keys.find((name) => !names.includes(name));
    if (Symbol.iterator in options) problem = 'options is a collection, wanted a plain object';
    else if ('then' in options) problem = 'options is a promise, wanted a plain object';
    else if ('aborted' in options) problem = 'options is a signal, wanted { signal }';
    else if (unknown !== undefined) problem = `no option ${unknown}; options: ${names.join(', ')}`;
    // A plain object inherits no options, so copy its few keys instead of trying every name.
    const isPlain = Object.getPrototypeOf(options) === Object.prototype;
    for (const name of isPlain ? keys : names) {
      const value = (options as Record<string, unknown>)[name];
      if (value !== undefined) copy[name] = value;
    }
  } catch {
    problem = 'reading the options threw an error';
  }
  if (problem !== undefined) throw badRequest('options', `${call}: ${problem}`);
  return copy as Partial<Options>;
}

/** Checks a function that the caller gives. Throws BAD_REQUEST `work`. */
export function checkWork(call: string, work: unknown): void {
  if (typeof work === 'function') return;
  throw badRequest('work', `${call}: work is ${typeof work}, wanted a function`);
}

/** True or false; `absent` when it is undefined or null. Throws BAD_REQUEST `field`. */
export function checkFlag(field: string, value: unknown, absent = false): boolean {
  if (value === undefined || value === null) return absent;
  if (typeof value === 'boolean') return value;
  throw badRequest(field, `${optionOfField(field)} is ${shown(value)}, wanted true or false`);
}

/** A safe integer from `least` to `greatest`. Throws BAD_REQUEST `field`. */
export function checkInteger(
  field: string,
  value: unknown,
  least: number,
  greatest = Number.MAX_SAFE_INTEGER,
  option = optionOfField(field),
): number {
  const isInteger = typeof value === 'number' && Number.isSafeInteger(value);
  if (isInteger && value >= least && value <= greatest) return value;
  const isOpen = greatest === Number.MAX_SAFE_INTEGER;
  const range = isOpen ? `a whole number from ${least} up` : `${least} to ${greatest}`;
  throw badRequest(
    field,
    `${option} is ${shown(value)}, wanted ${range}${defaultRangeNote(field)}`,
  );
}

/** An AbortSignal of any realm; null counts as absent, as in fetch. Throws BAD_REQUEST `signal`. */
export function checkSignal(value: unknown): AbortSignal | undefined {
  if (value === undefined || value === null) return undefined;
  if (isSignal(value)) return value;
  const hint = isSignal(propertyOf(value, 'signal')) ? ': pass controller.signal' : '';
  throw badRequest('signal', `signal is ${shown(value)}, wanted an AbortSignal${hint}`);
}

function isSignal(value: unknown): value is AbortSignal {
  return (
    typeof propertyOf(value, 'aborted') === 'boolean' &&
    typeof propertyOf(value, 'addEventListener') === 'function' &&
    typeof propertyOf(value, 'removeEventListener') === 'function'
  );
}

/** A property of anything; undefined when there is none or reading it throws. */
export function propertyOf(value: unknown, name: string): unknown {
  try {
    return Reflect.get(Object(value), name);
  } catch {
    return undefined;
  }
}

/** A copy of an array; undefined when `value` is none or reading it throws. */
export function arrayOf(value: unknown): unknown[] | undefined {
  try {
    return Array.isArray(value) ? Array.from(value) : undefined;
  } catch {
    return undefined;
  }
}
