/** The rules for quotas and settings. */

import { byteText } from '../../../collections/byte-text.js';
import { FEATURE_LEVEL_ISOLATION } from '../../../schema/primitives.js';
import {
  areSettingsValid,
  SESSION_RESULTS_RANGE,
  SETTING_RANGES,
  type SettingName,
  type SettingRange,
  type Settings,
} from '../../../schema/settings.js';
import { type Command, PRINCIPAL_CLUSTER } from '../command.js';
import {
  type Change,
  invalid,
  listOf,
  type RuleViolation,
  refuseName,
  subjectOf,
} from './change.js';
import {
  FEATURE_LEVEL_SEEN_ENCRYPTION,
  putEncryption,
  putSeenEncrypted,
  SEEN_ENCRYPTED,
} from './encryption-rule.js';
import { QUOTA_LIMITS, QUOTA_SCOPES, type QuotaLimit, type QuotaScope } from './records.js';

const OCTET = '(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
/** As a socket reports it: IPv4 without leading zeroes, or IPv6 in lower case. */
const ADDRESS = new RegExp(`^(${OCTET}(\\.${OCTET}){3}|[0-9a-f]{0,4}(:[0-9a-f]{0,4}){2,7})$`);

function refuseSubject(scope: QuotaScope, subject: string): RuleViolation | null {
  if (scope === 'lock' || subject === '*') return null;
  if (scope !== 'address') return refuseName('subject', subject);
  if (ADDRESS.test(subject)) return null;
  return invalid('subject', `"${subject}" is not one IP address, in lower case, or *`);
}

export function setQuota(change: Change, command: Command): RuleViolation | null {
  const word = byteText(command.bytes, command.scopeOffset, command.scopeBytes);
  if (!Object.hasOwn(QUOTA_SCOPES, word)) {
    const scopes = Object.keys(QUOTA_SCOPES).join(', ');
    return invalid('scope', `scope is "${word}"; it must be one of ${scopes}`);
  }
  const scope = word as QuotaScope;
  const allowed: readonly QuotaLimit[] = QUOTA_SCOPES[scope];
  const given = QUOTA_LIMITS.filter((limit) => command[`${limit}Max`] >= 0);
  const wrong = given.find((limit) => !allowed.includes(limit));
  if (wrong !== undefined) {
    return invalid(wrong, `the scope ${scope} has no limit ${wrong}; it has ${allowed.join(', ')}`);
  }
  const subject = subjectOf(command);
  const quota = Object.fromEntries(given.map((limit) => [limit, command[`${limit}Max`]]));
  change.put('quota', `${scope}:${subject}`, given.length === 0 ? undefined : quota);
  return refuseSubject(scope, subject);
}

/** The `NAME=VALUE` pairs of a SettingsSet. */
export function changesOf(command: Command): [name: string, value: string][] {
  return listOf(command, command.changesOffset, command.changesBytes).map((pair) => {
    const [name = '', ...rest] = pair.split('=');
    return [name, rest.join('=')];
  });
}

function refuseNumber(
  name: string,
  text: string,
  { least, greatest }: SettingRange,
): RuleViolation | null {
  if (/^\d{1,15}$/.test(text) && Number(text) >= least && Number(text) <= greatest) return null;
  return invalid('changes', `${name} is "${text}"; it must be from ${least} to ${greatest}`);
}

function setEncryption(change: Change, command: Command, text: string): RuleViolation | null {
  const isReport = text === SEEN_ENCRYPTED && command.principal === PRINCIPAL_CLUSTER;
  if (isReport && change.featureLevel >= FEATURE_LEVEL_SEEN_ENCRYPTION) {
    putSeenEncrypted(change);
    return null;
  }
  putEncryption(change, text === 'required');
  if (text === 'required' || text === 'optional') return null;
  return invalid('changes', `encryption is "${text}"; it must be required or optional`);
}

function setOne(
  change: Change,
  settings: Settings,
  name: string,
  text: string,
): RuleViolation | null {
  if (name === 'tls') {
    change.putCluster({ isTlsRequired: text === 'required' });
    if (text === 'required' || text === 'optional') return null;
    return invalid('changes', `tls is "${text}"; it must be required or optional`);
  }
  if (name === 'sessionResultsMax') {
    const refusal = refuseNumber(name, text, SESSION_RESULTS_RANGE);
    if (refusal === null) change.putCluster({ sessionResultsMax: Number(text) });
    return refusal;
  }
  if (!Object.hasOwn(SETTING_RANGES, name)) {
    const names = ['tls', 'encryption', 'sessionResultsMax', ...Object.keys(SETTING_RANGES)].join(
      ', ',
    );
    return invalid('changes', `"${name}" is not a setting; they are ${names}`);
  }
  settings[name as SettingName] = Number(text);
  return refuseNumber(name, text, SETTING_RANGES[name as SettingName]);
}

/** Writes the lock machine's own settings to `settings`, a copy that the caller puts in force. */
export function setSettings(
  change: Change,
  command: Command,
  settings: Settings,
  featureLevel: number,
): RuleViolation | null {
  const pairs = changesOf(command);
  if (pairs.length === 0 || new Set(pairs.map(([name]) => name)).size < pairs.length) {
    return invalid('changes', 'give NAME=VALUE, once for each setting');
  }
  for (const [name, text] of pairs) {
    const isEncryption = name === 'encryption' && featureLevel >= FEATURE_LEVEL_ISOLATION;
    const refusal = isEncryption
      ? setEncryption(change, command, text)
      : setOne(change, settings, name, text);
    if (refusal !== null) return refusal;
  }
  if (areSettingsValid(settings)) return null;
  return invalid('changes', 'a default TTL must lie between its least and its greatest value');
}
