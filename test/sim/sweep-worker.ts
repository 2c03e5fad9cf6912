/**
 * A child process that runs ranges of seeds, prints failures and returns counts. It exits with its
 * parent.
 */
import { openScenario } from './run-seed.js';
import { type Range, runRange } from './sweep.js';

const scenario = await openScenario(process.argv[2] ?? '', process.argv[3]);
process.on('message', async (range: Range) => {
  const totals = await runRange(range, scenario, false, (text) =>
    process.stdout.write(`${text}\n`),
  );
  process.send?.(totals);
});
process.on('disconnect', () => process.exit(0));
process.send?.(null);
