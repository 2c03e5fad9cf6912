/** The floor that a leader puts into the entry with which the revision counter jumps. */
import { electionFloor } from '../../core/locks/revision-floors.js';
import type { BaseContext } from '../base/context.js';
import type { BatchContext } from '../batches/context.js';
import type { VoterClocks } from './voter-clocks.js';

export interface FloorContext extends BatchContext {
  readonly voterClocks: VoterClocks;
}

/** This node's wall clock as it reports it: at least 1, or 0 if it has none. */
export function ownUnixMs({ options }: BaseContext): number {
  return options.unixMs === undefined ? 0 : Math.max(1, Math.floor(options.unixMs()));
}

/** `isSettled` is false while clocks that could change the floor are unknown. */
export function clockFloor(state: FloorContext): { floor: number; isSettled: boolean } {
  const { options, raft, voterClocks } = state;
  if (options.unixMs === undefined) return { floor: 0, isSettled: true };
  const nowUs = options.clock.nowUs();
  voterClocks.onReport(options.nodeId, ownUnixMs(state), nowUs);
  const { unixMs, isSettled } = voterClocks.majorityTime(raft.members.voters, nowUs);
  return { floor: electionFloor(unixMs), isSettled };
}
