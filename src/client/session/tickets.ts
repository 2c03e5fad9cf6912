/**
 * Passes one lease to another process. A ticket has the id and the secret of the lease's own
 * session, and resuming it is a take-over.
 *
 * Invariants:
 * - A ticket exists only after its sender has stopped holding, renewing and releasing the lease.
 * - At most one resume of a ticket succeeds, because a take-over ends the session that it names.
 *
 * The second rule needs a new random request id for each resume. For example, a queue delivers a
 * job to two workers. If both derived the id from the ticket, the cluster would take the second
 * request for a retry and replay its result, and both workers would hold the same lease.
 */
import { CLOSE_DEADLINE_DEFAULT_MS } from '../bounds.js';
import { isOver } from '../calls/cleanup-queue.js';
import { asHoldfastError, badRequest, ErrorCode, HoldfastError } from '../errors.js';
import type { OwnedLease } from '../lease/owned-lease.js';
import { bytesOfId } from '../reads.js';
import { checkPlacedId } from '../shards/ids.js';
import type { Router } from '../shards/router.js';
import type { TimeLeft } from '../time/time-left.js';
import { adoptLeases } from './adopt-leases.js';
import { dedicate } from './own-session.js';
import type { SessionCore } from './session-core.js';

const TICKET = /^hft1\.([0-9a-f]{32}(?:[0-3][0-9a-f])?)\.([0-9a-f]{32})$/;

/** See Namespace.resume. No error shows the ticket. */
export async function resumeLease(
  router: Router,
  ticket: unknown,
  timeLeft: TimeLeft,
): Promise<OwnedLease> {
  const [, id, secret] = (typeof ticket === 'string' && TICKET.exec(ticket)) || [];
  if (id === undefined) throw badRequest('ticket', 'ticket is not a string that detach() returned');
  router.mapCache.checkAcquiring();
  const { bytes, shard: number = 0 } = checkPlacedId('ticket', id);
  const shard = await router.ofId('ticket', number, timeLeft);
  let session: SessionCore | undefined;
  try {
    session = await shard.sessions.takeOver(bytes, bytesOfId('ticket', secret), timeLeft.ms);
    // The reply may be a replay, whose session has ended since.
    await session.renewWith(null, timeLeft.ms);
    const [lease] = (await adoptLeases(shard, session, timeLeft)).leases;
    if (lease?.hold.isLive !== true) throw new HoldfastError(ErrorCode.StaleLease);
    dedicate(session, lease);
    return lease;
  } catch (error) {
    void session?.close(CLOSE_DEADLINE_DEFAULT_MS);
    if (isOver(error)) throw new HoldfastError(ErrorCode.StaleTicket);
    if (session === undefined) throw error;
    const why = asHoldfastError(error).message;
    const message = `the ticket is used up, but its lease was not confirmed: ${why}`;
    throw new HoldfastError(ErrorCode.UnknownOutcome, { message, cause: error, retryable: false });
  }
}
