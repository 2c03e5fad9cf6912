/** Makes the flushes of the benchmark's nodes take as long as on a slower disk. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { hasShim, Shim } from '../../test/shim/fsync-shim.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';

/** The environment of a process whose every flush waits `delayMs` first. Throws UsageError. */
export function slowDiskEnvironment(delayMs: number): Record<string, string> {
  if (!hasShim()) {
    throw new UsageError('--flush-delay needs Linux and a C compiler named cc', EXIT_UNAVAILABLE);
  }
  const shim = new Shim(mkdtempSync(path.join(tmpdir(), 'slow-disk-')));
  shim.delay(delayMs);
  return shim.environment;
}
