/** Explores the named scenes with three shards, or all. `restore` has over two million states. */
import { explore } from './explore.js';
import { LARGE_SCENES } from './scenes.js';

const names = process.argv.slice(2);
if (names.some((name) => !Object.hasOwn(LARGE_SCENES, name))) {
  process.stderr.write(`The scenes are ${Object.keys(LARGE_SCENES).join(', ')}.\n`);
  process.exit(64);
}
for (const [name, scene] of Object.entries(LARGE_SCENES)) {
  if (names.length > 0 && !names.includes(name)) continue;
  const { states, violation, trace } = explore(scene);
  const finding = violation === null ? 'no violation' : `${violation} after: ${trace.join('; ')}`;
  const verdict = violation === null ? 'ok' : 'FAILED';
  process.stdout.write(`${verdict} ${name}: ${states} states, ${finding}\n`);
  if (violation !== null) process.exitCode = 1;
}
