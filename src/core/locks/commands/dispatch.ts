/** Maps each logged command of the schema to its rule. A command without one does not compile. */

import { CommandKind, type LoggedCommands } from '../../../schema/commands.js';
import { OutcomeCode } from '../../../schema/errors.js';
import type { Command } from '../command.js';
import { refuseField } from '../dedup/requests.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { applyRestored } from '../snapshot/restored-state.js';
import { ACCESS_HANDLERS } from './access.js';
import { applyAcknowledge } from './acknowledge.js';
import { applyAcquire } from './acquire.js';
import { ADMIN_HANDLERS } from './admin.js';
import { applyCancel } from './cancel.js';
import { applyDowngrade, applyUpgrade } from './convert.js';
import type { Handler } from './handler.js';
import { applyKeepWaits, applySettings } from './internal.js';
import { applyRelease, applyRenew } from './lease.js';
import { applyMembers } from './members.js';
import { applySessionClose, applySessionOpen, applySessionRenew } from './sessions.js';
import { SHARD_HANDLERS } from './shards.js';
import { SYNC_HANDLERS } from './sync.js';
import { applyTakeOver } from './take-over.js';

function reject(_state: MachineState, _command: Command, outcome: Outcome): void {
  refuseField(outcome, OutcomeCode.BadRequest, 'command');
}

const HANDLERS: Record<keyof LoggedCommands, Handler> = {
  SessionOpen: applySessionOpen,
  SessionRenew: applySessionRenew,
  SessionClose: applySessionClose,
  SessionTakeOver: applyTakeOver,
  Acquire: applyAcquire,
  Renew: applyRenew,
  Release: applyRelease,
  Upgrade: applyUpgrade,
  Downgrade: applyDowngrade,
  Cancel: applyCancel,
  Acknowledge: applyAcknowledge,
  KeepWaits: applyKeepWaits,
  Settings: applySettings,
  ChangeMembers: applyMembers,
  Restored: applyRestored,
  ...ADMIN_HANDLERS,
  ...ACCESS_HANDLERS,
  ...SHARD_HANDLERS,
  ...SYNC_HANDLERS,
};

const BY_NUMBER: (Handler | undefined)[] = [];
for (const [key, handler] of Object.entries(HANDLERS)) {
  BY_NUMBER[CommandKind[key as keyof LoggedCommands]] = handler;
}

export function dispatch(state: MachineState, command: Command, outcome: Outcome): void {
  // The two most frequent commands are called directly, so that V8 can inline them.
  if (command.kind === CommandKind.Acquire) applyAcquire(state, command, outcome);
  else if (command.kind === CommandKind.Release) applyRelease(state, command, outcome);
  else (BY_NUMBER[command.kind] ?? reject)(state, command, outcome);
}
