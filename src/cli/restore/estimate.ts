/** Asks whether the wait after a restore may end with the longest lease that the backup has. */
import type { CommandInput } from '../../ops/terminal/command.js';
import { formatDuration } from '../../views/format.js';
import { askAtTerminal } from '../confirm.js';
import { TRUST_ESTIMATE } from '../grace-text.js';

/** Asks the operator. --yes counts as no, because scripts pass it without knowing the leases. */
export async function isEstimateTrusted(input: CommandInput, estimateMs: number): Promise<boolean> {
  if (input.flag(TRUST_ESTIMATE.name)) return true;
  if (input.flag('yes')) return false;
  const question =
    `Is it certain that no lease of over ${formatDuration(estimateMs)}, with its lock delay, can ` +
    'be running? Think of jobs that were idle at the time of the backup.';
  return (await askAtTerminal(input, question)) === true;
}
