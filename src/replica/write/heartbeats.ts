/**
 * Heartbeats, and answers to them, that do not wait for the tick timer. Node.js runs no timer until
 * it has handled every ready socket, and thousands of them take longer than an election timeout.
 */
import { US_PER_MS } from '../../collections/units.js';
import { type Message, MessageKind } from '../../core/raft/message.js';
import { TICK_MS } from '../../limits.js';
import { type Conditions, QUICK_MAJORITY } from '../base/conditions.js';
import type { BaseContext } from '../base/context.js';
import type { FreeSpace } from '../base/free-space.js';
import { BUSY_BEATS_MS_MAX, BUSY_SLACK_TICKS } from '../limits.js';
import { ownUnixMs } from '../members/leader-floor.js';
import type { Predecessor } from '../members/predecessor.js';
import { carriesClock } from '../members/voter-clocks.js';
import { carriesCommit, committedBound } from '../read/freshness.js';
import type { Compaction } from '../snapshot/compaction-state.js';

export interface HeartbeatContext extends BaseContext {
  readonly conditions: Conditions;
  readonly freeSpace: FreeSpace;
  readonly compaction: Compaction;
  readonly predecessor: Predecessor;
  readonly lastTickUs: number;
  lastBusyBeatUs: number;
}

/** Sends a message with the fields that Raft only carries. */
export function sendWithReports(state: HeartbeatContext, message: Message): void {
  if (message.kind === MessageKind.HeartbeatReply) {
    message.freeMiB = state.freeSpace.ownMib;
    state.predecessor.reportCall(message);
    message.hintIndex = state.compaction.lag;
    message.hintTerm = state.conditions.own;
  } else if (carriesCommit(message)) {
    message.hintIndex = committedBound(state.raft);
    if (state.conditions.hasQuickMajority) message.hintTerm = QUICK_MAJORITY;
  }
  if (carriesClock(message)) message.logTerm = ownUnixMs(state);
  state.options.peers.send(message);
}

/**
 * Tells the peers that this node is alive if the tick timer is overdue. It changes nothing in Raft,
 * so it may run inside a turn. It runs no tick, because a tick would judge peers whose messages are
 * still unread.
 */
export function beatIfBusy(state: HeartbeatContext, nowUs: number): void {
  const { raft, lastTickUs } = state;
  const intervalUs = (raft.timers.heartbeatTicks + BUSY_SLACK_TICKS) * TICK_MS * US_PER_MS;
  if (nowUs - lastTickUs < intervalUs || nowUs - state.lastBusyBeatUs < intervalUs) return;
  // A node whose event loop no longer comes round serves nobody, and must be replaced.
  if (nowUs - lastTickUs > BUSY_BEATS_MS_MAX * US_PER_MS) return;
  state.lastBusyBeatUs = nowUs;
  const messages = raft.signsOfLife();
  if (messages.length === 0) return;
  state.counters.busy_heartbeats += 1;
  for (const message of messages) sendWithReports(state, message);
  state.options.peers.flush();
}
