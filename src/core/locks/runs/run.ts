/**
 * The results of consecutive operations that took the fast path. Each is a grant or a release with
 * exactly one event, so one row stands for its outcome and its event.
 */
import { CommandKind } from '../../../schema/commands.js';

/** The rows of a run are few enough to stay in the CPU cache. */
export const RUN_OPERATIONS_MAX = 64;

/**
 * Row i has the revision `firstRevision` + i, and the position `firstPosition` + i. It is reused.
 */
export class Run {
  /** 0 <= count <= RUN_OPERATIONS_MAX. */
  count = 0;
  firstRevision = 0;
  firstPosition = 0;
  /** CommandKind.Acquire or CommandKind.Release. */
  readonly kinds = new Uint8Array(RUN_OPERATIONS_MAX);
  readonly principals = new Uint32Array(RUN_OPERATIONS_MAX);
  /** Byte-store handles of the names, valid until the next entry begins. */
  readonly names = new Int32Array(RUN_OPERATIONS_MAX);
  readonly tokens = new Float64Array(RUN_OPERATIONS_MAX);
  /** The remaining columns are set for grants only. A lease id has four words. */
  readonly leaseIds = new Int32Array(4 * RUN_OPERATIONS_MAX);
  readonly deadlines = new Float64Array(RUN_OPERATIONS_MAX);
  readonly ttlsMs = new Uint32Array(RUN_OPERATIONS_MAX);

  isGrant(row: number): boolean {
    return this.kinds[row] === CommandKind.Acquire;
  }
}
