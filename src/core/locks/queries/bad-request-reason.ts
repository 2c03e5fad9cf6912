/**
 * Derives the reason of a BAD_REQUEST from the command and the refused field. A stored result has
 * no room for a reason, so the first answer and a replay both get it from here.
 *
 * Where the field alone leaves it open, the present state decides. A replay therefore never says
 * `absent` of a role or verb that exists again.
 */
import { CommandKind } from '../../../schema/commands.js';
import { Mode } from '../../../schema/primitives.js';
import { ErrorReason } from '../../../schema/reasons.js';
import { isAbsentFromRoles } from '../access/role-rules.js';
import type { Command } from '../command.js';
import { isRefusedByPolicy } from '../commands/acquire-request.js';
import type { MachineState } from '../machine-state.js';

type Rules = Pick<MachineState, 'access' | 'settings' | 'featureLevel'>;

/** These commands refuse this field only if what it names does not exist. */
const ABSENT_FIELDS = new Map<number, string>([
  [CommandKind.PrincipalRemove, 'principal'],
  [CommandKind.TokenRevoke, 'token_id'],
  [CommandKind.IssuerRemove, 'issuer_name'],
  [CommandKind.BindingRemove, 'value'],
]);

/** Null if there is none, or only the field's range in the schema. Changes no state. */
export function badRequestReason(
  state: Rules,
  command: Command,
  field: string,
): ErrorReason | null {
  switch (command.kind) {
    case CommandKind.Acquire:
      // The range of `permits` ends at the request's own capacity, which the schema cannot say.
      if (field === 'permits' && command.mode === Mode.Semaphore) return ErrorReason.OutOfRange;
      return isRefusedByPolicy(state, command, field) ? ErrorReason.Policy : null;
    case CommandKind.RoleRemove:
    case CommandKind.RoleRevoke:
      return isAbsentFromRoles(state, command, field) ? ErrorReason.Absent : null;
    default:
      return ABSENT_FIELDS.get(command.kind) === field ? ErrorReason.Absent : null;
  }
}
