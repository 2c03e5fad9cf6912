/**
 * A new leader's first entry. From FEATURE_LEVEL_JUMP on, it has the floor to which the revision
 * counter jumps, so no grant of the term precedes the jump (I2).
 */
import { US_PER_MS } from '../../collections/units.js';
import { FEATURE_LEVEL_JUMP } from '../../wire/disk/entry.js';
import type { BaseContext } from '../base/context.js';
import { proposeNoOp } from '../batches/batching.js';
import { VOTER_CLOCKS_WAIT_MS } from '../limits.js';
import { announcedLevel, levelToRaiseTo, NOT_HEARD } from './feature-level.js';
import { clockFloor, type FloorContext } from './leader-floor.js';

export interface TermContext extends FloorContext {
  readonly ledSinceUs: number;
}

/**
 * The voters that a new cluster's first entry waits for, to learn if all support revision jumps. If
 * they do, that entry must jump, as tokens of an earlier cluster may still be in use.
 */
export function awaitedMembers(state: BaseContext): number[] {
  const { raft } = state;
  if (!raft.needsNoOp || raft.lastIndex > 0) return [];
  const levelOf = (nodeId: number): number => announcedLevel(state, nodeId);
  const silent = raft.members.voters.filter((nodeId) => levelOf(nodeId) === NOT_HEARD);
  const heard = raft.members.voters.filter((nodeId) => !silent.includes(nodeId));
  return heard.every((nodeId) => levelOf(nodeId) >= FEATURE_LEVEL_JUMP) ? silent : [];
}

/** Proposes the first entry, unless something is still awaited. Each turn tries again. */
export function openTerm(state: TermContext): void {
  if (awaitedMembers(state).length > 0) return;
  const level = levelToRaiseTo(state);
  const { floor, isSettled } = clockFloor(state);
  const hasJump = level >= FEATURE_LEVEL_JUMP;
  const hasWaited = state.nowUs - state.ledSinceUs >= VOTER_CLOCKS_WAIT_MS * US_PER_MS;
  if (hasJump && !isSettled && !hasWaited) return;
  state.loggedLevel = level;
  proposeNoOp(state, hasJump ? floor : 0);
}
