/**
 * Raises the feature level once every member has announced support for it, and rejects requests
 * that need a higher one. Each entry records its level, which never falls along the log.
 */

import { levelOfCommand } from '../../core/locks/feature-levels.js';
import type { Members } from '../../core/raft/members.js';
import { ErrorCode } from '../../schema/errors.js';
import { FEATURE_LEVEL_JUMP } from '../../wire/disk/entry.js';
import { isServing } from '../base/context.js';
import { proposeLevel } from '../batches/batching.js';
import type { BatchContext } from '../batches/context.js';
import { clockFloor, type FloorContext } from './leader-floor.js';

type LevelContext = Pick<BatchContext, 'options' | 'machine' | 'raft'>;

/** A rejection that does not go through the log. */
export interface LevelRejection {
  readonly code: number;
  readonly text: string;
}

/** The level of a member that this node has no connection to. */
export const NOT_HEARD = 0;

/** The level that a member announced in its handshake, or NOT_HEARD. */
export function announcedLevel({ options }: LevelContext, nodeId: number): number {
  return nodeId === options.nodeId ? options.featureLevel : options.peers.levelOf(nodeId);
}

/**
 * The highest level that all `members` support, learners included; NOT_HEARD if one has not
 * announced any.
 */
function levelOfAll(state: BatchContext, { voters, learners }: Members): number {
  let least = Number.POSITIVE_INFINITY;
  for (const nodeId of voters) least = Math.min(least, announcedLevel(state, nodeId));
  for (const nodeId of learners) least = Math.min(least, announcedLevel(state, nodeId));
  return least;
}

/** The highest feature level that the leader's next entry may have, given the members' levels. */
export function levelToRaiseTo(state: BatchContext): number {
  const { raft, loggedLevel } = state;
  // Wait for an unapplied membership change, whose added or removed member also counts.
  if (raft.membershipIndex > state.appliedIndex) return loggedLevel;
  return Math.max(loggedLevel, levelOfAll(state, raft.members));
}

/** On each tick of the leader, raises the level if every member has announced a higher one. */
export function raiseWhenAnnounced(state: FloorContext): void {
  const { loggedLevel, options } = state;
  if (loggedLevel >= options.featureLevel || !isServing(state)) return;
  const level = levelToRaiseTo(state);
  if (level === loggedLevel) return;
  const isFirstJump = loggedLevel < FEATURE_LEVEL_JUMP && level >= FEATURE_LEVEL_JUMP;
  const { floor, isSettled } = isFirstJump ? clockFloor(state) : { floor: 0, isSettled: true };
  // Otherwise wait: every member is connected, so the next heartbeat brings the missing clocks.
  if (isSettled) proposeLevel(state, level, floor);
}

/** Explains in a rejection how the level gets raised. */
export function describeLevel(state: LevelContext, what: string, wanted: number): string {
  const level = state.machine.featureLevel;
  const { voters, learners } = state.raft.members;
  const below = [...voters, ...learners].filter((id) => announcedLevel(state, id) < wanted);
  const why = below.length === 0 ? 'which is being raised' : `held by node ${below.join(', ')}`;
  return `${what} needs feature level ${wanted}; the cluster is at ${level}, ${why}`;
}

/** Why a command may not be logged yet, or null if it may. */
export function refuseCommand(
  state: BatchContext,
  kind: number,
  name: string,
): LevelRejection | null {
  const wanted = levelOfCommand(kind);
  if (state.machine.featureLevel >= wanted) return null;
  const { voters, learners } = state.raft.members;
  const isHeld = [...voters, ...learners].some((nodeId) => {
    const level = announcedLevel(state, nodeId);
    return level !== NOT_HEARD && level < wanted;
  });
  // A silent member may run any version. It will either reconnect or have to be removed.
  const code = isHeld ? ErrorCode.UnsupportedVersion : ErrorCode.Overloaded;
  return { code, text: describeLevel(state, name, wanted) };
}
