/**
 * Explores the named scenes of the model of shards, or all, and then their planted errors.
 *
 * The model has one slot and one row in transit, and omits waiters, pauses, watches and clock
 * drift. Only one rejoin or removal runs at a time, and never with a second prefix. Removals and
 * prefixes are explored with two shards, and no scene has both a removal and a restore.
 */
import { explore } from './explore.js';
import { ERRORS, SCENES, type Setup } from './scenes.js';

function report(title: string, setup: Setup, sought?: string): void {
  const { states, violation, trace } = explore(setup, sought);
  const isExpected = violation === (sought ?? null);
  const finding = violation === null ? 'no violation' : `${violation} after: ${trace.join('; ')}`;
  process.stdout.write(`${isExpected ? 'ok' : 'FAILED'} ${title}: ${states} states, ${finding}\n`);
  if (!isExpected) process.exitCode = 1;
}

const names = process.argv.slice(2);
if (names.some((name) => !Object.hasOwn(SCENES, name))) {
  process.stderr.write(`The scenes are ${Object.keys(SCENES).join(', ')}.\n`);
  process.exit(64);
}
for (const [name, scene] of Object.entries(SCENES)) {
  if (names.length > 0 && !names.includes(name)) continue;
  report(name, scene);
  for (const error of Object.keys(ERRORS) as (keyof typeof ERRORS)[]) {
    const [where, sought] = ERRORS[error];
    if (where === name) report(`${name}, ${error}`, { ...scene, error }, sought);
  }
}
