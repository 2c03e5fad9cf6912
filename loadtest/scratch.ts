/** Leaves no processes and no temporary files behind, however the benchmark ends. */
import type { ChildProcess } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import path from 'node:path';

/** Points TMPDIR, also for child processes, at a directory that is deleted at exit. */
export function useScratchDirectory(): void {
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-bench-'));
  process.env['TMPDIR'] = directory;
  const children: ChildProcess[] = [];
  subscribe('child_process', (event) =>
    children.push((event as { process: ChildProcess }).process),
  );
  process.on('exit', () => {
    for (const child of children) if (child.pid !== undefined) child.kill('SIGKILL');
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
  }
}
