/** What is known of a leader that was lost under load, and how the cause is found. */
import type { NodeStatus } from '../../src/ops/cluster/node-status.js';
import type { ProbeReading } from '../meters/probe.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';

/** The only sign that a load can get from a node that still leads. */
export const CLOSED_CONNECTION = 'it closed a connection';
/** No counter shows a transfer that an operator has asked for, so that counts as an election. */
const TRANSFER_COUNTERS = ['slow_hand_overs', 'low_hand_overs'];

export type Cause = 'crash' | 'transfer' | 'election' | 'closed connection' | 'unknown';
export type Standing = Pick<NodeStatus, 'nodeId' | 'role' | 'term' | 'counters'>;

export interface LeaderLoss {
  readonly cause: Cause;
  readonly node_id: number;
  /** How the loss was noticed, and when. The nodes' logs have the same clock. */
  readonly sign: string;
  readonly at: string;
  /** Of the warm-up or the recorded time, up to the loss. Absent if the profile has no probe. */
  readonly probe?: ProbeReading | undefined;
  /** Has this record, the nodes' statuses and their logs. It is relative to the checkout. */
  readonly directory: string;
}

/** What `--json` writes in place of a report. */
export interface LostRound {
  readonly commit: string;
  readonly leader_lost: LeaderLoss;
}

export function isLostRound(written: object): written is LostRound {
  return 'leader_lost' in written;
}

export function describeLoss({ node_id, sign, cause, directory }: LeaderLoss): string {
  return `node ${node_id} led and was lost under load: ${sign}. Cause: ${cause}. See ${directory}`;
}

/** The node under load lost leadership. Loads do not fail over, so the round has no result. */
export class LeaderLost extends UsageError {
  constructor(readonly loss: LeaderLoss) {
    super(`${describeLoss(loss)}\nNo result; run it again`, EXIT_UNAVAILABLE);
  }
}

/** True if the nodes that answer `now` show that the term of `leader` is over. */
export function isDeposed(leader: Standing, now: readonly Standing[]): boolean {
  return now.some(
    ({ nodeId, role, term }) =>
      term > leader.term || (nodeId === leader.nodeId && role !== 'leader'),
  );
}

/**
 * The earliest cause counts, because a crash or a transfer leads to an election, and that may close
 * connections. `leader` is the status from before the load.
 */
export function causeOf(
  leader: Standing,
  now: readonly Standing[],
  hasEnded: boolean,
  sign: string,
): Cause {
  if (hasEnded) return 'crash';
  const own = now.find(({ nodeId }) => nodeId === leader.nodeId);
  const hasRisen = (name: string): boolean =>
    (own?.counters[name] ?? 0) > (leader.counters[name] ?? 0);
  if (TRANSFER_COUNTERS.some(hasRisen)) return 'transfer';
  if (isDeposed(leader, now)) return 'election';
  return sign === CLOSED_CONNECTION ? 'closed connection' : 'unknown';
}
