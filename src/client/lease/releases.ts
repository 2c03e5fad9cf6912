/**
 * Sends every release of a client, and repeats an unanswered one in the background.
 *
 * A request id that the caller chose can be used again, and then returns the same lease. Invariant:
 * from the moment a client asks for the release of such a lease, no call in its process holds it.
 */

import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { CallListener } from '../connection/call.js';
import { type CleanupQueue, isOver } from '../connection/cleanup-queue.js';
import type { Leader } from '../connection/leader.js';
import { hexOf, numberAt } from '../connection/reply.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { LazyResult } from '../results.js';
import type { OwnerClaim } from './owners.js';

/** What the cluster answered to a release. */
export interface Released {
  /** Revision of the event that ended the lease; 0 for a reentrant inner release. */
  readonly revision: number;
}

/** A lease that can be released. */
export interface LeaseRef {
  readonly leaseId: Uint8Array;
  /** True when it was acquired under a request id of the caller. */
  readonly isReplayable: boolean;
  /** The owner still has the lease until its release is answered. */
  readonly ownerClaim: OwnerClaim | undefined;
}

/** A call that holds a replayable lease, or is about to. */
export interface Claimant {
  /** Another call in this process releases the lease. */
  onReleasedElsewhere(error: HoldfastError): void;
}

/** Tracks the holders and pending releases of replayable leases, by lease id. */
export class Claims {
  readonly claimants = new Map<string, Set<Claimant>>();
  /** Counts of unanswered releases. */
  readonly releasing = new Map<string, number>();
}

export class Releases {
  readonly #leader: Leader;
  readonly #cleanup: CleanupQueue;
  readonly #claims: Claims['claimants'];
  readonly #pending: Claims['releasing'];

  constructor(leader: Leader, cleanup: CleanupQueue, claims = new Claims()) {
    this.#leader = leader;
    this.#cleanup = cleanup;
    this.#claims = claims.claimants;
    this.#pending = claims.releasing;
  }

  /** Notifies `claimant` when the lease is released; at once if a release is in flight. */
  claim(lease: LeaseRef, claimant: Claimant): void {
    if (!lease.isReplayable) return;
    const key = hexOf(lease.leaseId);
    if (this.#pending.has(key)) claimant.onReleasedElsewhere(releasedElsewhere());
    else this.#claims.set(key, (this.#claims.get(key) ?? new Set()).add(claimant));
  }

  unclaim(lease: LeaseRef, claimant: Claimant): void {
    if (!lease.isReplayable) return;
    const key = hexOf(lease.leaseId);
    const claimants = this.#claims.get(key);
    claimants?.delete(claimant);
    if (claimants?.size === 0) this.#claims.delete(key);
  }

  /** True when a call in this process holds the lease, or is about to. */
  isClaimed(lease: LeaseRef): boolean {
    return lease.isReplayable && this.#claims.has(hexOf(lease.leaseId));
  }

  /** An unanswered release goes to the cleanup queue. */
  release(lease: LeaseRef, deadlineMs: number): LazyResult<Released> {
    const result = new LazyResult<Released>();
    const listener: CallListener = {
      onResult: (reply) => {
        let revision: number;
        try {
          revision = numberAt(reply.fields, 0);
        } catch (error) {
          listener.onFailure(error as HoldfastError);
          return;
        }
        result.settle({ revision });
        this.#endCall(lease);
      },
      onFailure: (error) => {
        if (!isOver(error)) this.enqueue(lease);
        result.settle(error);
        this.#endCall(lease);
      },
    };
    this.#begin(lease);
    this.#cleanup.beginCall();
    const operation = releaseOperation(lease);
    this.#leader.call({ operation, deadlineMs, isLogged: true, isEssential: true, listener });
    return result;
  }

  /** Releases in the background. */
  enqueue(lease: LeaseRef): void {
    const end = (): void => this.#end(lease);
    this.#begin(lease);
    this.#cleanup.enqueue({ operation: releaseOperation(lease), onDone: end, onDropped: end });
  }

  #endCall(lease: LeaseRef): void {
    this.#end(lease);
    this.#cleanup.endCall();
  }

  #begin(lease: LeaseRef): void {
    lease.ownerClaim?.retain();
    if (!lease.isReplayable) return;
    const key = hexOf(lease.leaseId);
    this.#pending.set(key, (this.#pending.get(key) ?? 0) + 1);
    const claimants = [...(this.#claims.get(key) ?? [])];
    this.#claims.delete(key);
    for (const claimant of claimants) claimant.onReleasedElsewhere(releasedElsewhere());
  }

  #end(lease: LeaseRef): void {
    lease.ownerClaim?.drop();
    if (!lease.isReplayable) return;
    const key = hexOf(lease.leaseId);
    const left = (this.#pending.get(key) ?? 0) - 1;
    if (left > 0) this.#pending.set(key, left);
    else this.#pending.delete(key);
  }
}

function releasedElsewhere(): HoldfastError {
  const message = 'the lease of this requestId was released by another call; use a new requestId';
  return new HoldfastError(ErrorCode.StaleLease, { message, details: { leaseEnd: 'released' } });
}

/** [command, request, session, acknowledged, trace, lease]: idempotent by the lease it names. */
function releaseOperation({ leaseId }: LeaseRef): PackValue[] {
  return operationOf(Commands.Release, { lease: leaseId });
}
