/**
 * Derives the reason of a BAD_REQUEST from the command and the refused field. A stored result has
 * no room for a reason, so the first answer and a replay both get it from here.
 *
 * Where the field alone leaves it open, the present state decides. A replay therefore never says
 * `absent` of something that exists by now.
 */
import { CommandKind } from '../../../schema/commands.js';
import { Mode } from '../../../schema/primitives.js';
import { ErrorReason } from '../../../schema/reasons.js';
import { subjectOf } from '../access/change.js';
import { hasBinding } from '../access/identity-rules.js';
import { isAbsentFromRoles } from '../access/role-rules.js';
import type { Command } from '../command.js';
import { isRefusedByPolicy } from '../commands/acquire-request.js';
import type { MachineState } from '../machine-state.js';

type Rules = Pick<MachineState, 'access' | 'settings' | 'featureLevel'>;

/** True if the command is a removal that was refused for `field`, and has nothing to remove. */
function isAbsent(state: Rules, command: Command, field: string): boolean {
  const { access } = state;
  switch (command.kind) {
    case CommandKind.RoleRemove:
    case CommandKind.RoleRevoke:
      return isAbsentFromRoles(state, command, field);
    case CommandKind.PrincipalRemove:
      return field === 'principal' && access.get('principal', subjectOf(command)) === undefined;
    case CommandKind.TokenRevoke:
      return field === 'token_id' && !access.ownerOfToken(subjectOf(command));
    case CommandKind.IssuerRemove:
      return field === 'issuer_name' && access.get('issuer', subjectOf(command)) === undefined;
    case CommandKind.BindingRemove:
      return field === 'value' && !hasBinding(state, command);
    default:
      return false;
  }
}

/** Null if there is none, or only the field's range in the schema. Changes no state. */
export function badRequestReason(
  state: Rules,
  command: Command,
  field: string,
): ErrorReason | null {
  if (command.kind !== CommandKind.Acquire) {
    return isAbsent(state, command, field) ? ErrorReason.Absent : null;
  }
  // The range of `permits` ends at the request's own capacity, which the schema cannot say.
  if (field === 'permits' && command.mode === Mode.Semaphore) return ErrorReason.OutOfRange;
  return isRefusedByPolicy(state, command, field) ? ErrorReason.Policy : null;
}
