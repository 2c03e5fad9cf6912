/** Finds likely mistakes in an access rule (views/rule-slips.ts) from the request alone. */
import { Commands } from '../../../schema/commands.js';
import { NOT_AFTER } from '../../../schema/not-after.js';
import { conditionsInJson } from '../../../views/binding-json.js';
import { grantSlip, patternSlip, type Slip, valueSlip } from '../../../views/rule-slips.js';
import type { Values } from './requests.js';
import type { Route } from './route.js';

/** True if the request sets a limit. One that sets none removes the policy or quota. */
function hasLimit({ body }: Route, values: Values): boolean {
  return body.some(
    ({ name, field }) => field?.isNeeded === false && field !== NOT_AFTER && values.has(name),
  );
}

export function requestSlip(route: Route, values: Values): Slip | null {
  if (route.command?.isAdmin !== true) return null;
  if (values.get('wide') === true || values.get('literal') === true) return null;
  const text = (name: string): string | undefined => values.get(name) as string | undefined;
  switch (route.command) {
    case Commands.RoleGrant:
      return grantSlip(text('verbs')?.split(',') ?? [], text('prefix') ?? '');
    case Commands.BindingSet:
      return valueSlip(conditionsInJson(Object.fromEntries(values)));
    case Commands.Disable:
      return patternSlip({ name: text('name'), prefix: text('prefix') });
    case Commands.PolicySet:
      return hasLimit(route, values) ? patternSlip({ prefix: text('prefix') }) : null;
    case Commands.QuotaSet: {
      const isOfLocks = text('scope') === 'lock' && hasLimit(route, values);
      const slip = isOfLocks ? patternSlip({ prefix: text('subject') }) : null;
      return slip && { ...slip, field: 'subject' };
    }
    default:
      return null;
  }
}
