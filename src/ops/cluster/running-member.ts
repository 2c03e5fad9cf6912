/** Reaches a member that is about to be removed, and may well be down. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ErrorCode, HoldfastError, isHoldfastError } from '../../client/errors.js';
import type { Member } from '../../wire/client/handshake.js';
import { splitAddress } from '../../wire/client/transport.js';
import type { ClusterOptions } from './cluster-options.js';
import { type NodeCall, openMember } from './node-call.js';

/**
 * A member that is down must not delay its removal for long. One that answers within this time gets
 * the whole timeout, because it may have to replay its history.
 */
const PATIENCE_MS = 2_000;

/** Resolves with the result of `use`, or with null if the member does not answer. */
export async function ifRunning<Result>(
  options: ClusterOptions,
  { nodeId, address }: Member,
  use: (call: NodeCall) => Promise<Result>,
): Promise<Result | null> {
  let call: NodeCall | undefined;
  try {
    const patience = sleep(PATIENCE_MS, undefined, { ref: false });
    call = await openMember({ nodeId, endpoint: splitAddress(address) }, { ...options, patience });
    return await use(call);
  } catch (error) {
    if (isHoldfastError(error)) return null;
    throw error;
  } finally {
    call?.close();
  }
}

/** Rejects with CONFLICT if the member answers. A node that waits on a new disk does not. */
export async function demandDiskLost(options: ClusterOptions, member: Member): Promise<void> {
  if (!(await ifRunning(options, member, async () => true))) return;
  const message =
    `node ${member.nodeId} is running with another disk, so nothing was changed. Check the node ` +
    'id and --disk. To replace a node that runs, stop it first, or give the new one its own id ' +
    'with --by';
  throw new HoldfastError(ErrorCode.Conflict, { message });
}
