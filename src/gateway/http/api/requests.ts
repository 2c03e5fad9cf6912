/**
 * Reads an HTTP request's parameters. Rejects wrong types and unknown names; the node checks
 * ranges.
 */

import { ACKNOWLEDGED_SINGLES_MAX, NAME_BYTES_MAX } from '../../../limits.js';
import type { Json } from '../../../views/event-json.js';
import { defaultRangeNote } from '../../../views/range-message.js';
import { isPrintable, LONE_SURROGATE } from '../../../wire/msgpack/utf8.js';
import type { PackValue } from '../../../wire/msgpack/writer.js';
import { bytesOfHex } from './responses.js';
import type { Parameter, Route } from './route.js';

/** Validated parameters, by name. */
export type Values = Map<string, PackValue>;

/** An invalid parameter and its allowed values. */
export class BadParameter {
  constructor(
    readonly field: string,
    readonly message: string,
  ) {}
}

export const NO_VALUES: Values = new Map();

const UTF8 = new TextEncoder();
const DIGITS = /^\d{1,16}$/;

interface ParameterIndex {
  readonly byName: ReadonlyMap<string, Parameter>;
  readonly needed: readonly Parameter[];
}

const INDEXES = new WeakMap<readonly Parameter[], ParameterIndex>();

export function indexParameters(parameters: readonly Parameter[]): ParameterIndex {
  const known = INDEXES.get(parameters);
  if (known !== undefined) return known;
  const byName = new Map(parameters.map((each) => [each.name, each]));
  const index = { byName, needed: parameters.filter(({ isNeeded }) => isNeeded) };
  INDEXES.set(parameters, index);
  return index;
}

/** Reads the body's members. Absent and null are the same. */
export function readBody(body: unknown, parameters: readonly Parameter[]): Values | BadParameter {
  if (typeof body !== 'object' || body === null || Array.isArray(body)) {
    return new BadParameter('body', 'is JSON, but not an object');
  }
  const values: Values = new Map();
  const { byName } = indexParameters(parameters);
  for (const name in body) {
    const value = (body as Json)[name];
    const parameter = byName.get(name);
    if (parameter === undefined) return unknownName(name, parameters);
    if (value === null) continue;
    const read = readJson(parameter, value);
    if (read instanceof BadParameter) return read;
    if (read !== null) values.set(name, read);
  }
  return missing(values, parameters) ?? values;
}

/** As readBody, for a body that is optional. Whatever is no parameter is ignored. */
export function readKnownMembers(
  body: unknown,
  parameters: readonly Parameter[],
): Values | BadParameter {
  const members = Object.entries(body instanceof BadParameter ? {} : Object(body));
  const known = members.filter(([name]) => parameters.some((each) => each.name === name));
  return readBody(Object.fromEntries(known), parameters);
}

export function readQuery(
  query: URLSearchParams,
  parameters: readonly Parameter[],
): Values | BadParameter {
  const values: Values = new Map();
  for (const [name, text] of query) {
    const parameter = parameters.find((each) => each.name === name);
    if (parameter === undefined) return unknownName(name, parameters);
    const read = readText(parameter, text);
    if (read instanceof BadParameter) return read;
    values.set(name, read);
  }
  return missing(values, parameters) ?? values;
}

/** The parameters of a query string together with those of the body, which take precedence. */
export function withQuery(
  body: Values,
  query: string,
  parameters: readonly Parameter[],
): Values | BadParameter {
  if (query === '') return missing(NO_VALUES, parameters) ?? body;
  const values = readQuery(new URLSearchParams(query), parameters);
  return values instanceof BadParameter ? values : new Map([...values, ...body]);
}

function unknownName(name: string, parameters: readonly Parameter[]): BadParameter {
  const known = parameters.map((each) => each.name).join(', ');
  return new BadParameter(name, `is not known here; known: ${known === '' ? 'none' : known}`);
}

function missing(values: Values, parameters: readonly Parameter[]): BadParameter | undefined {
  for (const { name } of indexParameters(parameters).needed) {
    if (!values.has(name)) return new BadParameter(name, 'is needed');
  }
  return undefined;
}

function wholeNumber(name: string): string {
  const least = name === 'sequence' ? 1 : 0;
  return `give a whole number${defaultRangeNote(name) || ` from ${least}`}`;
}

function shownJson(value: unknown): string {
  if (typeof value === 'string') return `the string ${JSON.stringify(value.slice(0, 40))}`;
  return typeof value === 'object' ? 'an object or array' : String(value);
}

function readWord(name: string, words: readonly string[], value: unknown): number | BadParameter {
  const at = typeof value === 'string' ? words.indexOf(value) : -1;
  if (at >= 0) return at;
  const allowed = words.map((word) => `"${word}"`).join(', ');
  return new BadParameter(name, `give one of ${allowed}, not ${shownJson(value)}`);
}

/** An empty array is the same as none, so that a caller need not treat a set of one apart. */
function readNames({ name, field }: Parameter, value: unknown): string[] | null | BadParameter {
  if (!Array.isArray(value) || !value.every((each) => typeof each === 'string')) {
    return new BadParameter(name, 'give an array of strings');
  }
  if (field !== undefined && value.length > field.max) {
    return new BadParameter(name, `has ${value.length} names; give at most ${field.max}`);
  }
  const at = value.findIndex((each) => !isName(each));
  if (at < 0) return value.length === 0 ? null : value;
  const rule = `1 to ${NAME_BYTES_MAX} bytes of UTF-8 without control characters`;
  return new BadParameter(name, `the name at index ${at} must have ${rule}`);
}

export function isName(text: string): boolean {
  const bytes = UTF8.encode(text);
  if (bytes.length === 0 || bytes.length > NAME_BYTES_MAX) return false;
  return isPrintable(bytes, 0, bytes.length) && !LONE_SURROGATE.test(text);
}

export function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}

function readJson(parameter: Parameter, value: unknown): PackValue | BadParameter {
  const { name, type, field } = parameter;
  if (field?.words) return readWord(name, field.words, value);
  switch (type) {
    case 'names':
      return readNames(parameter, value);
    case 'items':
      return Array.isArray(value) ? value : new BadParameter(name, 'give an array of objects');
    case 'counts':
      if (Array.isArray(value) && value.length > 0 && value.every(isCount)) return value;
      return new BadParameter(name, 'give an array of one or more whole numbers');
    case 'count':
      if (isCount(value)) return value;
      return new BadParameter(name, `${wholeNumber(name)}, not ${shownJson(value)}`);
    case 'flag':
      return typeof value === 'boolean' ? value : new BadParameter(name, 'give true or false');
    default:
      if (typeof value !== 'string') return new BadParameter(name, 'give a string');
      if (LONE_SURROGATE.test(value)) return new BadParameter(name, 'has half a surrogate pair');
      return type === 'text' ? value : readText(parameter, value);
  }
}

/** Consecutive requests mostly name the same session. Nothing writes to the bytes of an id. */
let lastId: { text: string; bytes: Uint8Array } = {
  text: '0'.repeat(32),
  bytes: new Uint8Array(16),
};

export function readId(name: string, text: string): Uint8Array | BadParameter {
  if (text === lastId.text) return lastId.bytes;
  const bytes = bytesOfHex(text);
  if (bytes === null) return new BadParameter(name, 'give 32 hexadecimal digits');
  lastId = { text, bytes };
  return bytes;
}

function readText(parameter: Parameter, text: string): PackValue | BadParameter {
  const { name, type } = parameter;
  switch (type) {
    case 'count':
      if (DIGITS.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
      return new BadParameter(name, `${wholeNumber(name)}, not '${text}'`);
    case 'flag':
      if (text === 'true' || text === 'false') return text === 'true';
      return new BadParameter(name, `give true or false, not '${text}'`);
    case 'id':
      return readId(name, text);
    default:
      return text;
  }
}

function checkSequence(route: Route, values: Values): BadParameter | null {
  const sequence = values.get('sequence');
  const acknowledged = values.get('acknowledged');
  if (route.id === 'acknowledge') return checkAcknowledged(acknowledged);
  if (sequence === undefined) {
    return acknowledged ? new BadParameter('acknowledged', 'needs a sequence') : null;
  }
  if (sequence === 0) return new BadParameter('sequence', wholeNumber('sequence'));
  if (route.isNamed && !values.has('session_id')) {
    return new BadParameter('session_id', 'is needed with sequence');
  }
  if (values.has('request_id')) return new BadParameter('request_id', 'cannot go with sequence');
  return checkAcknowledged(acknowledged);
}

function checkAcknowledged(acknowledged: unknown): BadParameter | null {
  if (acknowledged === undefined || isAcknowledgement(acknowledged)) return null;
  const rule = `give one number, and then at most ${ACKNOWLEDGED_SINGLES_MAX} greater ones`;
  return new BadParameter('acknowledged', rule);
}

export function isAcknowledgement(value: unknown): boolean {
  if (!Array.isArray(value) || value.length > 1 + ACKNOWLEDGED_SINGLES_MAX) return false;
  for (let at = 1; at < value.length; at += 1) {
    if (!isCount(value[at]) || value[at] <= value[0]) return false;
  }
  return isCount(value[0]);
}

/** Checks parameters that require or exclude each other. */
export function checkTogether(route: Route, values: Values): BadParameter | null {
  if (values.get('answer_queued') === true && !values.has('session_id')) {
    return new BadParameter('session_id', 'is needed with answer_queued');
  }
  if (route.id !== 'force-release') return checkSequence(route, values);
  const isNamed = values.has('fencing_token') || values.has('lease_id');
  if (isNamed !== (values.get('any') === true)) return null;
  const message = 'identify the lease with fencing_token or lease_id, or else give any: true';
  return new BadParameter(isNamed ? 'any' : 'fencing_token', message);
}
