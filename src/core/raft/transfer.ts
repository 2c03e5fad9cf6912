/**
 * Leadership transfer (thesis §3.10). Nothing is proposed during a transfer, and it is abandoned
 * after an election timeout plus three commits.
 */
import { Role } from './effects.js';
import { MessageKind } from './message.js';
import type { Progress } from './progress.js';
import { sendAppends, sendDeferred } from './sending.js';
import { newMessage, progressOf, type RaftState, sendNow } from './state.js';

/** Starts a transfer to `target`, or forwards the request to the leader. False if it cannot. */
export function beginTransfer(state: RaftState, target: number): boolean {
  if (!state.members.voters.includes(target)) return false;
  if (state.role !== Role.Leader) {
    if (state.leaderId === 0 || state.leaderId === target) return state.leaderId === target;
    const message = newMessage(state, MessageKind.Transfer, state.leaderId);
    message.context = target;
    sendNow(state, message);
    return true;
  }
  if (target === state.nodeId) return true;
  const progress = progressOf(state, target);
  if (progress === undefined || !state.isTermOpen) return false;
  if (state.transferTarget === target) return true;
  // A separate timer, so that repeated requests cannot postpone CheckQuorum (thesis §6.2).
  state.transferTarget = target;
  state.transferElapsed = 0;
  sendDeferred(state);
  sendAppends(state, progress);
  continueTransfer(state, progress);
  return true;
}

/** Sends TimeoutNow once the target holds the whole log. */
export function continueTransfer(state: RaftState, progress: Progress): void {
  if (state.transferTarget !== progress.nodeId) return;
  if (progress.matchIndex !== state.log.lastIndex) return;
  sendNow(state, newMessage(state, MessageKind.TimeoutNow, progress.nodeId));
}
