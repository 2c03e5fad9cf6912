/**
 * The message of a BAD_REQUEST for a value outside its range: the value, and the range.
 *
 * A message starts with the field's name, so that a client can put its own option's name there. It
 * shows numbers and lengths only, never a caller's text or a secret.
 */

import { Commands } from '../schema/commands.js';
import type { FieldRow, Range } from '../schema/define.js';
import { defaultSettings, type Settings } from '../schema/settings.js';
import { counted } from './format.js';

function describe({ name }: FieldRow, [least, greatest]: Range): string {
  const unit = name.endsWith('_ms') ? ' (milliseconds)' : '';
  return `from ${least} to ${greatest}${unit}`;
}

/** Null when `value` is rejected for another reason than its size. */
export function rangeMessage(
  field: FieldRow,
  value: unknown,
  settings: Readonly<Settings>,
  nowMs: number,
): string | null {
  const { name, type, min, max } = field;
  const range = field.range?.(settings, nowMs) ?? [min, max];
  const [least, greatest] = range;
  if (least === 0 && greatest === Number.MAX_SAFE_INTEGER) return null;
  if (type === 'uint') {
    if (typeof value !== 'number') return null;
    if (Number.isInteger(value) && value >= least && value <= greatest) return null;
    return `${name} is ${value}; it must be ${describe(field, range)}`;
  }
  const bytes = typeof value === 'string' ? new TextEncoder().encode(value) : value;
  if (!(bytes instanceof Uint8Array)) return null;
  if (bytes.length >= least && bytes.length <= greatest) return null;
  return `${name} has ${counted(bytes.length, 'byte')}; it must have ${describe(field, range)}`;
}

/** For a check that does not know the cluster's settings: ` (by default …)`, or ''. */
export function defaultRangeNote(name: string): string {
  const field = Commands.Acquire.fields.find((each) => each.name === name);
  if (!field?.range || !name.endsWith('_ms')) return '';
  const [least, greatest] = field.range(defaultSettings(), 0);
  return ` (milliseconds; by default from ${least} to ${greatest})`;
}
