/**
 * Whether a cluster sends data only to members that encrypt it.
 *
 * The setting `encryption=required` says so for all shards. A shard also requires it by itself once
 * its leader has seen a master key at every member, until an operator sets `encryption=optional`.
 * That state is not exchanged between shards, because another shard may have no keys.
 */
import { assert } from '../../../collections/assert.js';
import type { AccessTable } from './access-table.js';
import type { Change } from './change.js';
import { Switch } from './records.js';

export const FEATURE_LEVEL_SEEN_ENCRYPTION = 13;
/** The value of `encryption` that only a leader may set, once every member has a master key. */
export const SEEN_ENCRYPTED = 'seen';

export function isEncryptionRequired(access: AccessTable): boolean {
  return (
    access.all('switch').has(Switch.Encryption) || access.all('switch').has(Switch.SeenEncrypted)
  );
}

/** True while encryption is neither required nor explicitly optional, so `seen` would count. */
export function awaitsEncryption(access: AccessTable): boolean {
  return !isEncryptionRequired(access) && !access.all('switch').has(Switch.PlainAllowed);
}

export function putSeenEncrypted(change: Change): void {
  assert(change.featureLevel >= FEATURE_LEVEL_SEEN_ENCRYPTION, 'I11: the level has this switch');
  if (awaitsEncryption(change.access)) change.put('switch', Switch.SeenEncrypted, true);
}

/** Stores an operator's choice, which replaces what a leader has seen. */
export function putEncryption(change: Change, isRequired: boolean): void {
  change.put('switch', Switch.Encryption, isRequired || undefined);
  if (change.featureLevel < FEATURE_LEVEL_SEEN_ENCRYPTION) return;
  change.put('switch', Switch.SeenEncrypted, undefined);
  change.put('switch', Switch.PlainAllowed, !isRequired || undefined);
}
