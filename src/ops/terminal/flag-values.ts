/**
 * Parsers for flag values that several commands share: numbers, addresses, member lists, settings
 * and zones. They throw an OptionError that names the flag, the value and what is allowed.
 */

import { MEMBERS_MAX, NODE_ID_MAX } from '../../limits.js';
import {
  defaultSettings,
  isSettingValid,
  SETTING_RANGES,
  type SettingName,
  type SettingRange,
  type Settings,
} from '../../schema/settings.js';
import { millisecondsOf } from '../../views/durations.js';
import { unquoted } from '../../views/shell-quote.js';
import {
  type Endpoint,
  parseEndpoint as endpointOf,
  formatEndpoint,
  PORT_MAX,
} from '../../wire/client/transport.js';
import { OptionError, type OptionErrors, orFirstError } from './option-error.js';
import { inDigits } from './typed-value.js';

/** A host without a port. A bare number is more likely a port than a host. */
const HOST_ALONE = /^(?!\d+$)([\w.-]+|\[[^\]]+\])$/;
const ZONE_PATTERN = /^[A-Za-z0-9._-]{0,64}$/;

/** Reads a whole number in [least, greatest], written in decimal digits only. */
export function parseWhole(option: string, text: string, least: number, greatest: number): number {
  const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (!(value >= least && value <= greatest)) {
    throw new OptionError(option, `give a whole number ${least} to ${greatest}, not '${text}'`);
  }
  return value;
}

/** How a value may be written with its unit. */
export interface Measure {
  /** NaN for text that has no such unit. */
  read(text: string): number;
  readonly example: string;
}

export const DURATION: Measure = {
  read: (text) => millisecondsOf(text.replace(/(?<=\d) (?=[a-z])/gi, '').toLowerCase()),
  example: 'a duration in that range, such as 250ms or 10s',
};

/**
 * Reads a value that has its unit in its name, such as `--scrub-pause-s`. It is a whole number of
 * that unit, or has a unit of its own.
 *
 * @param unit what the named unit is in the result: 1,000 for seconds that are read as ms
 */
export function parseMeasured(
  option: string,
  text: string,
  [least, greatest]: readonly [number, number],
  measure: Measure,
  unit = 1,
): number {
  const value = /^\d{1,16}$/.test(text) ? Number(text) * unit : measure.read(text);
  if (value >= least * unit && value <= greatest * unit) return value;
  const wanted = `a whole number ${least} to ${greatest}, or ${measure.example}`;
  throw new OptionError(option, `give ${wanted}, not '${text}'`);
}

/** Reads the value of a numeric setting. One with Ms in its name may be a duration. */
export function parseSetting(
  option: string,
  name: string,
  given: string,
  { least, greatest }: SettingRange,
): number {
  const text = inDigits(unquoted(given));
  if (name.includes('Ms')) return parseMeasured(option, text, [least, greatest], DURATION);
  return parseWhole(option, text, least, greatest);
}

/** Reads `host:port` or `[ipv6]:port`. */
export function parseEndpoint(option: string, text: string): Endpoint {
  const endpoint = endpointOf(text);
  // A comma or an equals sign means that a list was given in place of one address.
  if (endpoint !== null && !/[,=]/.test(text)) return endpoint;
  const form = text.includes('://') ? 'without a scheme' : `with a port 1 to ${PORT_MAX}`;
  throw new OptionError(option, `give HOST:PORT ${form}, not '${text}'`);
}

/** Reads `1=host:port,2=host:port,…`: at least one member, no id and no address twice. */
export function parseMemberList(option: string, text: string): Map<number, Endpoint> {
  return orFirstError((errors) => readMemberList(option, text, errors) ?? new Map());
}

/**
 * Like parseMemberList, but it collects the errors, and returns undefined if there are any.
 *
 * @param defaultPort with it, ports may be left out, and so may all ids, which then count from 1
 */
export function readMemberList(
  option: string,
  text: string,
  errors: OptionErrors,
  defaultPort?: number,
): Map<number, Endpoint> | undefined {
  const members = new Map<number, Endpoint>();
  const addresses = new Set<string>();
  const items = text.trim().replace(/,$/, '').split(',');
  const isShort = defaultPort !== undefined;
  errors.checkEach(items, (item, at) => {
    const split = item.indexOf('=');
    const isCounted = isShort && !text.includes('=') && item.trim() !== '';
    if (split < 0 && !isCounted) throw new OptionError(option, `give ID=HOST:PORT, not '${item}'`);
    const id = isCounted ? String(at + 1) : item.slice(0, split).trim();
    const nodeId = parseWhole(option, id, 1, NODE_ID_MAX);
    const given = item.slice(split + 1).trim();
    const lacksPort = isShort && HOST_ALONE.test(given);
    const endpoint = parseEndpoint(option, lacksPort ? `${given}:${defaultPort}` : given);
    const address = formatEndpoint(endpoint).toLowerCase();
    if (members.has(nodeId)) throw new OptionError(option, `node ${nodeId} is named twice`);
    if (addresses.has(address)) throw new OptionError(option, `${address} is named twice`);
    members.set(nodeId, endpoint);
    addresses.add(address);
  });
  if (members.size <= MEMBERS_MAX) return members.size === items.length ? members : undefined;
  errors.add(option, `name at most ${MEMBERS_MAX} members, not ${members.size}`);
  return undefined;
}

/** Reads `name=value` pairs of replicated settings, such as `leaseTtlMsLeast=100`. */
export function parseSettings(option: string, flags: readonly string[]): Partial<Settings> {
  return orFirstError((errors) => readSettings(option, flags, errors));
}

/** Like parseSettings, but it collects the errors. */
export function readSettings(
  option: string,
  flags: readonly string[],
  errors: OptionErrors,
): Partial<Settings> {
  const settings: Partial<Settings> = {};
  const accepted = errors.checkEach(flags, (item) => {
    const split = item.indexOf('=');
    const name = item.slice(0, Math.max(split, 0)).trim();
    if (['tls', 'encryption', 'sessionResultsMax'].includes(name)) {
      throw new OptionError(option, `set ${name} on the running cluster: holdfast settings set`);
    }
    if (!isSettingName(name)) {
      const names = Object.keys(SETTING_RANGES).join(', ');
      throw new OptionError(option, `give NAME=VALUE, not '${item}'. Names: ${names}`);
    }
    const text = item.slice(split + 1);
    const value = parseSetting(`${option} ${name}`, name, text, SETTING_RANGES[name]);
    if (!isSettingValid(name, value)) throw new OptionError(option, `${name} refuses ${value}`);
    if (settings[name] !== undefined) throw new OptionError(option, `${name} is given twice`);
    settings[name] = value;
  });
  if (accepted.length === flags.length) {
    errors.check(() => checkRelations(option, { ...defaultSettings(), ...settings }));
  }
  return settings;
}

/** A default outside its own bounds would refuse every acquire that names no TTL. */
function checkRelations(option: string, settings: Settings): void {
  for (const kind of ['leaseTtlMs', 'sessionTtlMs'] as const) {
    const least = settings[`${kind}Least`];
    const middle = settings[`${kind}Default`];
    const greatest = settings[`${kind}Greatest`];
    if (least <= middle && middle <= greatest) continue;
    throw new OptionError(
      option,
      `${kind}Least ${least}, ${kind}Default ${middle} and ${kind}Greatest ${greatest} ` +
        'must be in ascending order',
    );
  }
}

function isSettingName(text: string): text is SettingName {
  return Object.hasOwn(SETTING_RANGES, text);
}

/** A zone's label; '' for none. Throws OptionError. */
export function parseZone(option: string, zone: string): string {
  if (ZONE_PATTERN.test(zone)) return zone;
  throw new OptionError(option, `give at most 64 of A-Z a-z 0-9 . _ -, not '${zone}'`);
}
