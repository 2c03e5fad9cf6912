/** Records for each lease that the callers of one process have received how its use ended. */
import type { HoldfastError } from '../../../src/client/errors.js';
import type { Lease } from '../../../src/client/lease/lease.js';
import type { Tenure } from './history.js';
import type { SimProcess } from './process.js';

/** True if the client gave the lease up because it had no timely answer to a renewal. */
function isUnrenewed({ code, details }: HoldfastError): boolean {
  return code === 'LEASE_EXPIRED' && details.leaseEnd !== 'max_hold';
}

export class Tenures {
  /** By signal, which the reentrant handles of a lease share. */
  private readonly bySignal = new Map<AbortSignal, Tenure>();

  constructor(
    private readonly process: SimProcess,
    private readonly all: Tenure[],
  ) {}

  /** `sessionTtlMs` is that of a session that the program opened for the lease. */
  begin(lease: Lease, sessionTtlMs = Number.POSITIVE_INFINITY): void {
    const { process } = this;
    const { signal, token } = lease;
    if (process.isKilled || this.bySignal.has(signal)) return;
    const ttlMs = Math.min(lease.ttlMs, sessionTtlMs);
    const tenure: Tenure = { processId: process.id, token, ttlMs, isUnfinished: false };
    this.bySignal.set(signal, tenure);
    this.all.push(tenure);
    const release = lease.release.bind(lease);
    lease.release = (options) => {
      tenure.isReleased = true;
      return release(options);
    };
    const onAbort = (): void => {
      if (process.isKilled) return;
      tenure.isUnfinished = true;
      tenure.wasClosed = lease.state === 'released';
      if (lease.state === 'lost' && isUnrenewed(signal.reason)) {
        tenure.unrenewedUs = process.world.nowUs;
      }
    };
    if (signal.aborted) onAbort();
    else signal.addEventListener('abort', onAbort);
  }

  /** Work begins under a plain lease or the outermost withLock. Returns what to call at its end. */
  beginWork(lease: Lease): () => void {
    const tenure = this.bySignal.get(lease.signal);
    if (tenure === undefined || tenure.workEndedUs !== undefined) return () => undefined;
    tenure.workEndedUs = Number.POSITIVE_INFINITY;
    return () => {
      tenure.workEndedUs = this.process.world.nowUs;
    };
  }

  /** The program asks for another TTL, which the cluster may apply whatever the answer. */
  askTtl(lease: Lease, ttlMs: number): void {
    const tenure = this.bySignal.get(lease.signal);
    if (tenure !== undefined) tenure.ttlMs = Math.min(tenure.ttlMs, ttlMs);
  }

  /** The program says that it releases the lease with its work unfinished. */
  giveUp(lease: Lease): void {
    const tenure = this.bySignal.get(lease.signal);
    if (tenure !== undefined && !this.process.isKilled) tenure.isUnfinished = true;
  }
}
