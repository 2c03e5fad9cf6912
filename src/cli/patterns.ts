/** The flag `--literal`, and the refusal of a name or prefix that was typed like a pattern. */
import type { CommandInput } from '../ops/terminal/command.js';
import { toggle } from '../ops/terminal/flag-rows.js';
import { OptionError } from '../ops/terminal/option-error.js';
import { patternSlip, type Target, withFlagAdvice } from '../views/rule-slips.js';

export const LITERAL = toggle('literal', 'a * or a final / is really part of the name');

/** For commands whose call of the client has no such check. `option` is what the user typed. */
export function refusePattern(input: CommandInput, option: string, target: Target): void {
  const slip = LITERAL.read(input) ? null : patternSlip(target);
  if (slip !== null) throw new OptionError(option, withFlagAdvice(slip.message));
}
