/** The flags of `serve` for Raft's timers. server/timer-options.ts checks their values. */
import { ELECTION_TICKS_MIN, HEARTBEAT_TICKS, TICK_MS } from '../limits.js';
import type { OptionSpec } from '../ops/terminal/command.js';

export const TIMER_FLAGS: readonly OptionSpec[] = [
  {
    name: 'heartbeat-ms',
    kind: 'text',
    value: 'N',
    summary: 'time between two heartbeats of the leader; give every node the same',
    defaultText: String(HEARTBEAT_TICKS * TICK_MS),
  },
  {
    name: 'election-timeout-ms',
    kind: 'text',
    value: 'N',
    summary:
      'a follower starts an election after this much silence, or up to twice as much; ' +
      'at least five heartbeats, and the same on every node',
    defaultText: String(ELECTION_TICKS_MIN * TICK_MS),
  },
];
