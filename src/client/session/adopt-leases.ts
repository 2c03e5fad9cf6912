/** Reads the leases that a session has taken over, and makes this client keep them alive. */
import { Commands } from '../../schema/commands.js';
import { HOLDER_ROW } from '../../schema/rows/lock-rows.js';
import { type PartEntry, unpackParts } from '../../schema/shards/session-parts.js';
import { operationOf } from '../../wire/client/encode.js';
import { bytesAt, listAt, numberAt, resultOf } from '../connection/reply.js';
import type { Sample } from '../connection/time-sample.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { OwnedLease, type OwnedLeaseInit } from '../lease/owned-lease.js';
import { nameAt } from '../lock-view.js';
import { readRow } from '../row-reader.js';
import type { HolderView } from '../row-views.js';
import type { ShardServices } from '../shard-services.js';
import type { TimeLeft } from '../time/time-left.js';
import type { SessionCore } from './session-core.js';

/**
 * Resolves with the leases by token, and with the parts that the session has recorded. A lease that
 * is lost meanwhile is among them, and says so.
 */
export async function adoptLeases(
  shard: ShardServices,
  leaseSession: SessionCore,
  timeLeft: TimeLeft,
): Promise<{ leases: OwnedLease[]; parts: PartEntry[] }> {
  const { context, leader } = shard;
  const leases: OwnedLease[] = [];
  let parts: PartEntry[] = [];
  let afterToken: number | null = null;
  do {
    const operation = operationOf(Commands.SessionLeases, {
      session: leaseSession.idBytes,
      secret: leaseSession.secret,
      afterToken,
    });
    const call = leader.call({ operation, deadlineMs: timeLeft.ms, isLogged: false });
    const page = resultOf(Commands.SessionLeases, await call.result);
    if (!leaseSession.isLive)
      throw leaseSession.hold.error ?? new HoldfastError(ErrorCode.SessionExpired);
    // The take-over itself is a sample, so there is one.
    const own = { leaseSession, sample: context.sample as Sample, now: context.clock.read() };
    for (let at = 0; at < page.leases.length; at += 1) {
      const lease = new OwnedLease(shard, { ...leaseOf(listAt(page.leases, at)), ...own });
      leaseSession.add(lease);
      leases.push(lease);
    }
    if (page.parts !== null) parts = unpackParts(page.parts);
    afterToken = page.nextToken as number | null;
  } while (afterToken !== null);
  return { leases, parts };
}

/** Reads lease id, names, TTL and holder. */
function leaseOf(row: readonly unknown[]): Omit<OwnedLeaseInit, 'leaseSession' | 'sample' | 'now'> {
  const names = listAt(row, 1).map((_, at, all) => nameAt(all, at));
  const holder = readRow<HolderView>(HOLDER_ROW, row[3]);
  const { token, deadlineMs, holdMsMax = 0, bestEffort = false } = holder;
  const { mode = 'exclusive', permits = 0, capacity = 0, lockDelayMs = 0, holdMsMin = 0 } = holder;
  const grant = { leaseId: bytesAt(row, 0), token, revision: token, ttlMs: numberAt(row, 2) };
  return {
    name: nameAt(names, 0),
    names,
    keptOptions: { mode, permits, capacity, lockDelayMs, holdMsMin },
    grant: { ...grant, deadlineMs, holdMsMax, isBestEffort: bestEffort },
    holdUntilMs: holdMsMax === 0 ? 0 : holder.sinceMs + holdMsMax,
    ownerEntry: undefined,
    isReplayable: false,
  };
}
