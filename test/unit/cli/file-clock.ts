/**
 * A virtual clock that several processes share, for the tests of `holdfast lock`.
 *
 * While HOLDFAST_TEST_CLOCK names a file, the monotonic clock and the uptime of every process that
 * has loaded this module are the milliseconds in that file. Load it before the code under test.
 */

import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import { isMainThread } from 'node:worker_threads';
import type { Test } from 'tap';

const VARIABLE = 'HOLDFAST_TEST_CLOCK';

function readMs(): number | undefined {
  const file = process.env[VARIABLE];
  return file === undefined ? undefined : Number(readFileSync(file, 'utf8'));
}

const real = { bigint: process.hrtime.bigint, uptime: os.uptime };
process.hrtime.bigint = () => {
  const ms = readMs();
  return ms === undefined ? real.bigint() : BigInt(ms) * 1_000_000n;
};
os.uptime = () => {
  const ms = readMs();
  return ms === undefined ? real.uptime() : ms / 1_000;
};
syncBuiltinESMExports();
process.on('exit', () => {
  const file = process.env[VARIABLE];
  if (!isMainThread || file === undefined || !existsSync(file)) return;
  writeFileSync(`${file}.exit.${process.pid}`, '');
});

/** Preloads this module in each process that is started as `process.execPath` from now on. */
export function preloadInChildren(): void {
  process.execPath = path.join(path.dirname(process.env[VARIABLE] ?? ''), 'node');
}

/** Stops the clock of this process and its Node children until `t` ends. */
export class FileClock {
  nowMs = 1_000_000;
  private readonly file: string;

  constructor(t: Test) {
    const directory = t.testdir({});
    const node = process.execPath;
    // The watchdog is started without NODE_OPTIONS, so a wrapper has to pass the flag.
    const wrapper = `#!/bin/sh\nexec "${node}" --import "${import.meta.url}" "$@"\n`;
    writeFileSync(path.join(directory, 'node'), wrapper, { mode: 0o755 });
    this.file = path.join(directory, 'clock');
    this.advance(0);
    process.env[VARIABLE] = this.file;
    preloadInChildren();
    t.teardown(() => {
      delete process.env[VARIABLE];
      process.execPath = node;
    });
  }

  /** True if a child with this clock has ended through Node's own shutdown. */
  hasShutDown(pid: number): boolean {
    return existsSync(`${this.file}.exit.${pid}`);
  }

  advance(ms: number): void {
    this.nowMs += ms;
    // Renamed, so that no reader sees an empty file.
    writeFileSync(`${this.file}.draft`, String(this.nowMs));
    renameSync(`${this.file}.draft`, this.file);
  }
}
