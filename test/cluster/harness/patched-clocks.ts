/** Copies of `holdfast` with a patched clock, for what a TestClock cannot reach. */
import { compiledFile } from '../../repo/paths.js';
import type { Patch } from '../../sim/planted/image.js';
import { buildNodeImage, type ImageTest } from './node-image.js';
import type { TestClock } from './test-clock.js';

/**
 * A program whose watchdog takes each skip of the clock for a suspend. The watchdog drops
 * NODE_OPTIONS, so it cannot load the clock's preload. For a real clock, the program is unchanged.
 */
export function programWithWatchdogOn(test: ImageTest, clock: TestClock, ...more: Patch[]): string {
  if (!clock.isSkipping) return compiledFile('src/cli/main.ts');
  const skips = JSON.stringify(clock.environment['TEST_SKIPPED_MS_FILE']);
  const file = 'cli/watchdog/deadline.ts';
  const line = "import { uptime } from 'node:os';";
  const uptimeMs = 'uptime() * 1_000';
  return buildNodeImage(test, 'skipping-watchdog', [
    { file, find: line, replace: `${line} import { readFileSync } from 'node:fs';` },
    { file, find: uptimeMs, replace: `${uptimeMs} + Number(readFileSync(${skips}, 'utf8'))` },
    ...more,
  ]);
}

/** A program in which cluster time stands still, and a client's leases do not age. */
export function programWithoutExpiry(test: ImageTest): string {
  return buildNodeImage(test, 'without-expiry', [
    { file: 'replica/batches/cluster-clock.ts', find: 'elapsedMs > 0', replace: 'false' },
    { file: 'client/lease/deadline.ts', find: ' - elapsedMs(clock, bound.from, now)', replace: '' },
  ]);
}
