/** The flags that `npm run chaos` and `npm run linearizability` have in common. */
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { messageOf } from '../../src/collections/error-message.js';
import { IO_THREADS_MAX } from '../../src/net/limits.js';
import type { ChaosPlan } from './chaos-run.js';
import { LANES_MAX } from './real-faults.js';

const EXIT_USAGE = 64;
/** The cluster of a run keeps a million results, which last for about two hours. */
const MINUTES_MAX = 120;

export interface Flags {
  readonly plan: ChaosPlan & { readonly overlap: number };
  /** The command's own switches that were given. */
  readonly switches: ReadonlySet<string>;
}

export function failUsage(problem: string, usage: string): never {
  process.stderr.write(`${problem}\n${usage}\n`);
  process.exit(EXIT_USAGE);
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Ends the process after --help, or if a flag is wrong. */
export function parseFlags(usage: string, own: readonly string[], defaultOverlap: number): Flags {
  const options: NonNullable<ParseArgsConfig['options']> = {
    minutes: { type: 'string', default: '1' },
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    overlap: { type: 'string', default: String(defaultOverlap) },
    'io-threads': { type: 'string', default: 'auto' },
  };
  for (const name of [...own, 'help']) options[name] = { type: 'boolean' };
  let values: ReturnType<typeof parseArgs>['values'];
  try {
    ({ values } = parseArgs({ options }));
  } catch (error) {
    failUsage(messageOf(error), usage);
  }
  if (values['help']) {
    say(usage);
    process.exit(0);
  }
  const numberOf = (name: string, isValid: (value: number) => boolean, wanted: string): number => {
    const text = String(values[name]);
    if (text.trim() !== '' && isValid(Number(text))) return Number(text);
    return failUsage(`--${name} is "${text}"; it must be ${wanted}`, usage);
  };
  const isWhole = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;
  const isDuration = (value: number): boolean => value > 0 && value <= MINUTES_MAX;
  const isOverlap = (value: number): boolean => isWhole(value) && value > 0 && value <= LANES_MAX;
  const minutes = numberOf('minutes', isDuration, `above 0, and at most ${MINUTES_MAX}`);
  const seed = numberOf('seed', isWhole, 'a whole number from 0');
  const overlap = numberOf('overlap', isOverlap, `a whole number from 1 to ${LANES_MAX}`);
  const isThreads = (value: number): boolean => isWhole(value) && value <= IO_THREADS_MAX;
  if (values['io-threads'] !== 'auto') {
    numberOf('io-threads', isThreads, `auto, or a whole number from 0 to ${IO_THREADS_MAX}`);
  }
  process.env['HOLDFAST_TEST_IO_THREADS'] = String(values['io-threads']);
  const switches = new Set(own.filter((name) => values[name]));
  return { plan: { minutes, seed, overlap, say }, switches };
}
