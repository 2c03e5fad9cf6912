/**
 * A resource behind a guard, with one versioned value for each lock. It applies the product's
 * fencing rule atomically with each access, and records the accesses for the checker.
 */
import type * as fencing from '../../../src/guards/fence.js';
import type { World } from '../world.js';
import type { ClusterLeases } from './cluster-leases.js';
import type { Access } from './history.js';

/** The fencing rule under test: the shipped one, or a copy with a planted bug. */
export type GuardRule = Pick<typeof fencing, 'judgeFence' | 'mayWrite' | 'marksAfterBarrier'>;
type Fence = Required<fencing.Fence>;

const NO_MARKS: fencing.Marks = { token: 0 };

export class GuardedResource {
  private readonly marks = new Map<string, fencing.Marks>();
  private readonly versions = new Map<string, number>();

  constructor(
    private readonly world: World,
    private readonly rule: GuardRule,
    private readonly leases: ClusterLeases,
    private readonly accesses: Access[],
  ) {}

  /** Returns the value's version, or undefined if the guard refuses the fence. */
  read(processId: number, fence: Fence): number | undefined {
    const isAccepted = this.admit(fence);
    this.record(processId, fence, isAccepted);
    return isAccepted ? (this.versions.get(fence.lock) ?? 0) : undefined;
  }

  /** Replaces the value with one that was computed from version `basedOn`. */
  write(processId: number, fence: Fence, basedOn: number): boolean {
    const isAccepted = this.rule.mayWrite(fence.kind) && this.admit(fence);
    this.record(processId, fence, isAccepted, basedOn);
    if (isAccepted) this.versions.set(fence.lock, (this.versions.get(fence.lock) ?? 0) + 1);
    return isAccepted;
  }

  raiseBarrier(lock: string, token: number): void {
    this.marks.set(lock, this.rule.marksAfterBarrier(this.marks.get(lock) ?? NO_MARKS, token));
  }

  private admit({ lock, token, kind }: Fence): boolean {
    const verdict = this.rule.judgeFence(this.marks.get(lock) ?? NO_MARKS, token, kind);
    this.marks.set(lock, verdict.marks);
    return verdict.isAccepted;
  }

  private record(processId: number, fence: Fence, isAccepted: boolean, basedOn?: number): void {
    const isCurrent = this.leases.isCurrent(fence.token);
    const atUs = this.world.nowUs;
    this.accesses.push({ atUs, processId, ...fence, isAccepted, isCurrent, basedOn });
  }
}
