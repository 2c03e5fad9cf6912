/**
 * What each failure costs: acknowledged changes lost, time without service, time until all is well.
 *
 *     npm run recovery -- --rounds 3 [WORD…]
 *
 * With words only the failures whose names contain one of them. The failures are described in
 * docs/operations/capacity.md. Ends with 1 when one that loses nothing has lost something.
 */
import { parseArgs } from 'node:util';
import { CASES, type Cost } from './recovery-cases.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '3' } },
});

/** Median (least–most). */
function spread(numbers: readonly number[], text: (number: number) => string): string {
  const sorted = [...numbers].sort((left, right) => left - right);
  const [least = 0] = sorted;
  const middle = sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
  const most = sorted.at(-1) ?? 0;
  return least === most ? text(least) : `${text(middle)} (${text(least)}–${text(most)})`;
}

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
const wanted = CASES.filter(({ failure }) => {
  return positionals.length === 0 || positionals.some((word) => failure.includes(word));
});
let faults = 0;
process.stdout.write('| failure | way back | changes lost | without service | whole again |\n');
process.stdout.write('|---|---|---|---|---|\n');
for (const { failure, wayBack, mayLose, measure } of wanted) {
  const costs: Cost[] = [];
  for (let round = 0; round < Number(values.rounds); round += 1) costs.push(await measure());
  const cells = [
    failure,
    wayBack,
    spread(
      costs.map(({ lost }) => lost),
      String,
    ),
    spread(
      costs.map(({ outageMs }) => outageMs),
      seconds,
    ),
    spread(
      costs.map(({ wholeMs }) => wholeMs),
      seconds,
    ),
  ];
  process.stdout.write(`| ${cells.join(' | ')} |\n`);
  if (!mayLose && costs.some(({ lost }) => lost > 0)) faults += 1;
}
process.stdout.write(`${wanted.length} failures, ${faults} lost what they must not\n`);
process.exitCode = faults === 0 && wanted.length > 0 ? 0 : 1;
