/**
 * Commands that only the cluster itself may log: keep-alives of implicit sessions, and settings.
 */

import { OutcomeCode } from '../../../schema/errors.js';
import { areSettingsValid, settingNameOf } from '../../../schema/settings.js';
import { type Command, PRINCIPAL_CLUSTER } from '../command.js';
import { refuseField } from '../dedup/requests.js';
import { waitDeadline } from '../grants/deadlines.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { NONE } from '../tables/table.js';

/** Extends the implicit session of each listed wait that has not expired (I7). */
export function applyKeepWaits(state: MachineState, command: Command, outcome: Outcome): void {
  if (command.principal !== PRINCIPAL_CLUSTER) {
    outcome.code = OutcomeCode.Forbidden;
    return;
  }
  const { waits, now, settings } = state;
  for (let i = 0; i < command.numbersCount; i += 1) {
    const wait = waits.findPlace(command.numbers[i] as number);
    if (wait === NONE || waits.session[wait] !== NONE) continue;
    if (waitDeadline(state, wait) <= now) continue;
    waits.digest.touch(wait);
    waits.keptUntil[wait] = Math.max(
      waits.keptUntil[wait] as number,
      now + settings.implicitLapseMs,
    );
    // The timer wheel keeps the old deadline as a lower bound; the sweep rechecks it.
  }
}

/** Replaces the named settings, all or none. */
export function applySettings(state: MachineState, command: Command, outcome: Outcome): void {
  if (command.principal !== PRINCIPAL_CLUSTER) {
    outcome.code = OutcomeCode.Forbidden;
    return;
  }
  const changed = { ...state.settings };
  for (let i = 0; i + 1 < command.numbersCount; i += 2) {
    const name = settingNameOf(command.numbers[i] as number);
    if (name === undefined) {
      refuseField(outcome, OutcomeCode.BadRequest, 'settings');
      return;
    }
    changed[name] = command.numbers[i + 1] as number;
  }
  if (command.numbersCount % 2 !== 0 || !areSettingsValid(changed)) {
    refuseField(outcome, OutcomeCode.BadRequest, 'settings');
    return;
  }
  Object.assign(state.settings, changed);
  state.ended.resize(changed.endedLeasesMax);
}
