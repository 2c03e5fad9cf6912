/**
 * The bootstrap record: a cluster's id, initial members and settings. The disk format is a
 * canonical MessagePack array, so equal records have equal bytes, and it must never change.
 */
import {
  defaultSettings,
  isSettingValid,
  type SettingName,
  SettingNumber,
  type Settings,
} from '../../schema/settings.js';
import { OutBuffer } from '../msgpack/out-buffer.js';
import { unpackValue } from '../msgpack/values.js';
import { type PackValue, writeValue } from '../msgpack/writer.js';
import {
  isId,
  isSameBytes,
  isWhole,
  type MemberRecord,
  memberRow,
  membersOf,
} from './membership-record.js';

/** Version of the record itself. */
export const BOOTSTRAP_FORMAT = 1;
/** More than the largest record takes. */
export const BOOTSTRAP_BYTES_MAX = 16 * 1_024;

export type BootstrapMember = MemberRecord;

export interface BootstrapRecord {
  /** ID_BYTES random bytes. */
  readonly clusterId: Uint8Array;
  /** By ascending node id, 1 … MEMBERS_MAX of them. */
  readonly members: readonly BootstrapMember[];
  /**
   * Index of the entry that holds these members: 0 for the initial ones. A node that joins later
   * starts with the members at that time and an empty log.
   */
  readonly membersIndex: number;
  /** All settings, as they are before the first entry (I11). */
  readonly settings: Settings;
  /** Feature level of the cluster at index 0. */
  readonly featureLevel: number;
  /** Present if `init --auth` created the cluster, which admits nobody before its first token. */
  readonly startsClosed?: true;
}

const SETTING_NAMES = (Object.keys(SettingNumber) as SettingName[]).sort(
  (left, right) => SettingNumber[left] - SettingNumber[right],
);

/**
 * Encodes [format, feature level, cluster id, members, [setting, value] pairs], followed by the
 * members' index and `startsClosed` as far as they are needed.
 */
export function encodeBootstrap(record: BootstrapRecord): Uint8Array {
  const members = [...record.members].sort((left, right) => left.nodeId - right.nodeId);
  const rows = members.map(memberRow);
  const pairs = SETTING_NAMES.map((name): PackValue => {
    return [SettingNumber[name], record.settings[name]];
  });
  const out = new OutBuffer();
  const fields = [BOOTSTRAP_FORMAT, record.featureLevel, record.clusterId, rows, pairs];
  if (record.startsClosed) writeValue(out, [...fields, record.membersIndex, true]);
  else writeValue(out, record.membersIndex === 0 ? fields : [...fields, record.membersIndex]);
  return out.take().slice();
}

/** The record in `bytes`, or an error message. */
export function decodeBootstrap(bytes: Uint8Array): BootstrapRecord | string {
  if (bytes.length > BOOTSTRAP_BYTES_MAX) return `is larger than ${BOOTSTRAP_BYTES_MAX} bytes`;
  const value = unpackValue(bytes, 0, bytes.length);
  if (!Array.isArray(value) || value.length < 5 || value.length > 7)
    return 'is not a bootstrap record';
  const fields: readonly unknown[] = value;
  if (fields[0] !== BOOTSTRAP_FORMAT) return `has format ${fields[0]}, wanted ${BOOTSTRAP_FORMAT}`;
  const featureLevel = fields[1];
  if (!isWhole(featureLevel, 1, 0xffff)) return 'has no feature level';
  const clusterId = fields[2];
  if (!isId(clusterId)) return 'has no cluster id of 16 bytes';
  const members = membersOf(fields[3]);
  if (typeof members === 'string') return members;
  const settings = settingsOf(fields[4]);
  if (typeof settings === 'string') return settings;
  const membersIndex = fields.length === 5 ? 0 : fields[5];
  if (!isWhole(membersIndex, 0, Number.MAX_SAFE_INTEGER)) return 'has no index of its members';
  const closed = fields[6] === true && ({ startsClosed: true } as const);
  const record = { clusterId, members, membersIndex, settings, featureLevel, ...closed };
  return isSameBytes(encodeBootstrap(record), bytes) ? record : 'is not in canonical form';
}

/** A record holds every setting of its feature level, and none that this build does not know. */
function settingsOf(value: unknown): Settings | string {
  if (!Array.isArray(value)) return 'has no settings';
  const settings = defaultSettings();
  if (value.length !== SETTING_NAMES.length) {
    return `has ${value.length} settings, wanted ${SETTING_NAMES.length}`;
  }
  for (const [position, name] of SETTING_NAMES.entries()) {
    const pair: unknown = value[position];
    const [number, setting]: readonly unknown[] = Array.isArray(pair) ? pair : [];
    if (number !== SettingNumber[name] || typeof setting !== 'number') {
      return `lacks the setting ${name}`;
    }
    if (!isSettingValid(name, setting)) return `has ${name} ${setting}, which is out of range`;
    settings[name] = setting;
  }
  return settings;
}
