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
  type Settings,
} from '../../schema/settings.js';
import {
  type Endpoint,
  parseEndpoint as endpointOf,
  formatEndpoint,
  PORT_MAX,
} from '../../wire/client/transport.js';
import { OptionError, type OptionErrors, orFirstError } from './option-error.js';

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
    const range = SETTING_RANGES[name];
    const text = item.slice(split + 1).trim();
    const value = parseWhole(`${option} ${name}`, text, range.least, range.greatest);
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
