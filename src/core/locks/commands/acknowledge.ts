/**
 * The acknowledge command. It takes no sequence and adds no record, so no quota on state and no
 * shortage of memory or space refuses it. A session can therefore always empty its window.
 */

import { OutcomeCode } from '../../../schema/errors.js';
import type { Command } from '../command.js';
import { acknowledgeInPlace } from '../dedup/acknowledgements.js';
import { refuseField } from '../dedup/requests.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { enterSession, isSessionLive } from './sessions.js';

export function applyAcknowledge(state: MachineState, command: Command, outcome: Outcome): void {
  enterSession(state, command);
  if (!isSessionLive(state)) {
    outcome.code = OutcomeCode.SessionExpired;
    return;
  }
  const code = acknowledgeInPlace(state, state.currentSession, command);
  if (code === OutcomeCode.Ok) return;
  refuseField(outcome, code, code === OutcomeCode.Limit ? 'sequence' : 'acknowledged');
}
