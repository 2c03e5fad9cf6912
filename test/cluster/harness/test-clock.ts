/**
 * Lets a TTL run out without waiting for it, so that the TTL can be too long for any slow machine
 * to reach by itself.
 *
 * A skipping clock is the real one plus the milliseconds in a file, which only `pass` raises. Nodes
 * and clients that have its environment add them to their own clocks (test-clock-preload.ts). A
 * real clock has the same methods and waits instead, so one test can run with either.
 */
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { compiledFile } from '../../repo/paths.js';

/** A test that hangs has given up long before this much time has really passed. */
const SKIPPED_TTL_MS = 300_000;

/** The time that has been skipped so far, for a process that a test has started. */
export function skippedMs(file = process.env['TEST_SKIPPED_MS_FILE']): number {
  return file === undefined ? 0 : Number(readFileSync(file, 'utf8'));
}

/** CLOCK_MONOTONIC, which all processes of a machine share, plus the skipped time. */
export function testTimeMs(skipped = skippedMs()): number {
  return Number(process.hrtime.bigint()) / 1e6 + skipped;
}

export class TestClock {
  /** The variables with which a process follows this clock. */
  readonly environment: Record<string, string> = {};
  /** The flags with which a Node process follows it. */
  readonly nodeFlags: string[] = [];
  private readonly file: string | undefined;
  private skipped = 0;

  constructor(readonly isSkipping: boolean) {
    if (!isSkipping) return;
    const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-clock-'));
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
    this.file = path.join(directory, 'skipped-ms');
    writeFileSync(this.file, '0');
    this.environment['TEST_SKIPPED_MS_FILE'] = this.file;
    const preload = compiledFile('test/cluster/harness/test-clock-preload.ts');
    this.nodeFlags.push(`--import=${pathToFileURL(preload).href}`);
  }

  /** The options with which the nodes of a `Cluster` follow this clock. */
  get clusterOptions() {
    return { nodeFlags: this.nodeFlags, nodeEnvironment: () => this.environment };
  }

  nowMs(): number {
    return testTimeMs(this.skipped);
  }

  /** A TTL that the test means to run out: `realMs`, unless time is skipped. */
  ttlMs(realMs: number): number {
    return this.isSkipping ? SKIPPED_TTL_MS : realMs;
  }

  /** Lets this much time pass for the test, and for every process that follows the clock. */
  async pass(ms: number): Promise<void> {
    if (this.file === undefined) return delay(ms);
    this.skipped += Math.ceil(ms);
    writeFileSync(`${this.file}.new`, String(this.skipped));
    renameSync(`${this.file}.new`, this.file);
  }
}
