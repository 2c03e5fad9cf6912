/** The request that renews one lease, and may change its TTL and metadata. */
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { isBadRequest, isHoldfastError } from '../errors.js';

/** New metadata. Its `order` keeps a late copy of the request from undoing a later change. */
export interface Metadata {
  readonly value: Uint8Array | null;
  readonly order: number | null;
}

export function renewOperation(
  lease: Uint8Array,
  ttlMs: number | null,
  metadata: Metadata | null,
): PackValue[] {
  const fields = { lease, ttlMs, metadata: metadata?.value, metadataOrder: metadata?.order };
  return operationOf(Commands.Renew, fields);
}

/** True if the cluster has refused the request itself, which says nothing about the lease. */
export function isRefusedForm(error: unknown): boolean {
  return isBadRequest(error) || isHoldfastError(error, 'UNSUPPORTED_VERSION');
}
