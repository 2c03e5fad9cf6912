/** Reads the requests of a frame, and passes each on as an operation or as a query. */

import { US_PER_MS } from '../../collections/units.js';
import { CONNECTION_REQUESTS_MAX } from '../../limits.js';
import { isLoggedCommand } from '../../schema/define.js';
import { ErrorCode, OutcomeCode } from '../../schema/errors.js';
import { needsNoHello } from '../access/authorize.js';
import { followAccess, reviewConnection } from '../access/review.js';
import type { Connection } from '../connections/connection.js';
import { replyRefusal } from '../connections/replies.js';
import { SEND_HELLO_FIRST } from '../sync/sync-answers.js';
import { admitOperation } from '../write/admission.js';
import { admitRun } from '../write/admit-run.js';
import { beatIfBusy } from '../write/heartbeats.js';
import type { DispatchContext } from './context.js';
import { admitQuery } from './queries.js';

/** Admits one frame's requests. Returns false on a protocol error: close the connection. */
export function admitFrame(
  state: DispatchContext,
  connection: Connection,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  const { frame } = state;
  const nowUs = state.options.clock.nowUs();
  connection.heardAtUs = nowUs;
  beatIfBusy(state, nowUs);
  followAccess(state);
  reviewConnection(state, connection);
  if (frame.open(bytes, start, end) === 0) {
    while (frame.next(state.runs.isOn ? state.command : null)) {
      if (frame.isOrdinary && !admitRun(state, connection, nowUs)) break;
      connection.unanswered += 1;
      admitRequest(state, connection, bytes, nowUs);
    }
  }
  if (frame.fault !== 0) {
    state.counters.protocol_faults += 1;
    replyRefusal(state, connection, 0, frame.fault, 'send whole frames of version 1');
    return false;
  }
  if (connection.unanswered >= CONNECTION_REQUESTS_MAX && !connection.readingPaused) {
    connection.readingPaused = true;
    connection.transport.pauseReading();
  }
  return true;
}

function admitRequest(
  state: DispatchContext,
  connection: Connection,
  bytes: Uint8Array,
  nowUs: number,
): void {
  const { frame } = state;
  const { correlation } = frame;
  if (!connection.hasHandshake && !needsNoHello(frame.command)) {
    replyRefusal(state, connection, correlation, ErrorCode.Unauthenticated, SEND_HELLO_FIRST);
  } else if (frame.deadlineMs === 0) {
    replyRefusal(state, connection, correlation, OutcomeCode.DeadlinePassed);
  } else if (!isLoggedCommand(frame.command)) {
    const deadlineUs = nowUs + frame.deadlineMs * US_PER_MS;
    admitQuery(state, connection, correlation, bytes, deadlineUs);
  } else {
    admitOperation(state, connection, bytes, nowUs);
  }
}
