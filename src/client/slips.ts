/** Refuses a rule with a likely mistake, such as a `*` in a prefix, unless the caller insists. */
import type { Slip } from '../views/rule-slips.js';
import { checkFlag } from './arguments.js';
import { badRequest } from './errors.js';

/** Throws BAD_REQUEST. `given` is the value of the option. */
export function refuseSlip(slip: Slip | null, option: 'wide' | 'literal', given: unknown): void {
  if (!checkFlag(option, given) && slip !== null) throw badRequest(slip.field, slip.message);
}
