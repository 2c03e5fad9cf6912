/**
 * Finds an upper bound on the log index that a stopped node may have acknowledged.
 *
 * It reads the leader's last index and then has the leader confirm that it still leads in the same
 * term, which proves that no other leader has committed an entry that it lacks.
 */

import { CommandKind } from '../../schema/commands.js';
import type { ClusterOptions } from '../cluster/cluster-options.js';
import { withLeader } from '../cluster/leader-call.js';
import type { NodeCall } from '../cluster/node-call.js';
import { reachReadPoint } from '../cluster/read-point.js';

interface RaftState {
  readonly isLeader: boolean;
  readonly term: number;
  readonly lastIndex: number;
}

async function readRaftState(call: NodeCall): Promise<RaftState> {
  const { fields } = await call.request([CommandKind.Status]);
  const status = fields[0] as Readonly<Record<string, unknown>>;
  const counters = status['counters'] as Readonly<Record<string, number>>;
  return {
    isLeader: status['role'] === 'leader',
    term: Number(status['term']),
    lastIndex: counters['last_index'] ?? 0,
  };
}

/** Null if leadership changed meanwhile. */
async function boundOf(call: NodeCall): Promise<number | null> {
  const before = await readRaftState(call);
  await reachReadPoint(call, 'holdfast/repair');
  const after = await readRaftState(call);
  const isSame = before.isLeader && after.isLeader && before.term === after.term;
  return isSame ? before.lastIndex : null;
}

/** Rejects with a HoldfastError if no leader confirms its leadership within the timeout. */
export async function readLeaderBound(options: ClusterOptions): Promise<number> {
  for (;;) {
    const bound = await withLeader(options, boundOf);
    if (bound !== null) return bound;
  }
}
