/**
 * Answers reads on any node once their read index is applied (thesis §6.4). One ReadIndex round
 * serves all reads of a turn.
 */

import { CommandKind, commandRow } from '../../schema/commands.js';
import { workUnitsOf } from '../../schema/costs.js';
import type { CommandRow } from '../../schema/define.js';
import { ErrorCode } from '../../schema/errors.js';
import { mayRunQuery, replyDenied } from '../access/authorize.js';
import { followAccess } from '../access/review.js';
import type { PendingRead } from '../connections/connection.js';
import { replyRefusal } from '../connections/replies.js';
import {
  CONNECTION_OUT_BYTES_MAX,
  READ_BYTES_LEAST,
  READ_BYTES_PER_TURN,
  READ_US_MAX,
} from '../limits.js';
import { isOperating } from '../quotas/operator-reserve.js';
import { chargeWork, refuseDebtor } from '../quotas/work-charges.js';
import { answerAllowed } from '../read/reads.js';
import { isScanning } from '../read/search.js';
import type { DispatchContext } from './context.js';
import { runQuery } from './queries.js';

const RETRY_MS = 1_000;

/** Gives the gathered reads a round, when there is a leader to confirm it. */
export function beginReadRound(state: DispatchContext): void {
  const { reads, raft } = state;
  if (reads.gathered.length === 0 || reads.isFull || raft.leaderId === 0) return;
  state.counters.read_rounds += 1;
  raft.readIndex(reads.begin(state.nowUs));
}

/**
 * Answers ready reads within a budget per turn, so that a flood of list requests cannot starve
 * other clients or cost the node its leadership.
 */
export function answerReads(state: DispatchContext): void {
  const { reads, machine, options } = state;
  reads.promote(state.appliedIndex, machine.revision);
  if (reads.readyCount === 0) return;
  followAccess(state);
  const untilUs = options.clock.nowUs() + READ_US_MAX;
  let budget = READ_BYTES_PER_TURN;
  while (budget > 0) {
    const read = reads.shiftReady();
    if (read === undefined) return;
    budget -= READ_BYTES_LEAST + answerBounded(state, read);
    if (options.clock.nowUs() >= untilUs) break;
  }
  if (reads.readyCount > 0) options.turn.soon();
}

/** Answers one read, or refuses it if the client has too much unread. Returns its byte cost. */
function answerBounded(state: DispatchContext, read: PendingRead): number {
  const { connection, correlation } = read;
  if (connection.closed) return 0;
  if (read.isConfirming === true) {
    runQuery(state, read);
    return 0;
  }
  // The caller's rights may have changed while the read waited.
  const row = commandRow(read.query.command) as CommandRow;
  if (!mayRunQuery(state, connection, row, read.query)) {
    replyDenied(state, connection, correlation, row, read.query.name);
    return 0;
  }
  const before = connection.out.length;
  if (before + connection.transport.backlogBytes > CONNECTION_OUT_BYTES_MAX) {
    const message = 'too many unread replies on this connection: read them, then retry';
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, message, RETRY_MS);
    return 0;
  }
  if (read.query.command === CommandKind.Status && !state.digestWork.tryFlush(state.machine)) {
    state.reads.postpone(read);
    state.options.turn.soon();
    return 0;
  }
  // Check the debt again here, because a burst of reads is admitted before any is charged.
  if (mayRefuseDebtor(read, row) && refuseDebtor(state, read, row.number)) return 0;
  state.reads.rowsScanned = 0;
  const cost = answerAllowed(state, read);
  const work = { rows: state.reads.rowsScanned, bytes: connection.out.length - before };
  chargeWork(state, connection.principal, row.number, work);
  return cost;
}

/**
 * True if the read may be refused while its caller is over its work quota. A search that has begun
 * is not, or one that costs more than a burst would never end. A history query is delayed instead.
 */
function mayRefuseDebtor({ connection, query }: PendingRead, row: CommandRow): boolean {
  if (connection.accounts.length === 0 || workUnitsOf(row.number).length === 0) return false;
  if (row.number === CommandKind.History) return false;
  return !isScanning(query) && !isOperating(row, connection.identity);
}
