/** The members of a lock's JSON that an explanation reads. */
import type { ModeName, OptionsJson } from '../terms-json.js';

export interface HolderFacts extends OptionsJson {
  readonly fencing_token: number;
  readonly since: number;
  readonly expires_in_ms: number;
  readonly last_renewed: number;
  readonly principal: number;
  readonly in_session: boolean;
  readonly metadata: string | null;
}

export interface WaiterFacts extends OptionsJson {
  readonly position: number;
  readonly place: number;
  readonly until: number;
}

export type LockFacts = {
  readonly name: string;
  readonly mode: ModeName | null;
  readonly holder: HolderFacts | null;
  /** The oldest ones. */
  readonly holders: readonly HolderFacts[];
  readonly holder_count: number;
  readonly waiters: number;
  /** The first ones. */
  readonly queue: readonly WaiterFacts[];
  readonly capacity?: number;
  readonly permits_taken?: number;
  readonly unavailable_until?: number;
  readonly delay?: 'lock_delay' | 'hold_ms_min';
  readonly yield_requested?: boolean;
};

export function freePermits({ capacity = 0, permits_taken: taken = 0 }: LockFacts): number {
  return capacity - taken;
}
