/**
 * Cuts the power again while a node recovers from the first cut. The process that opens the states
 * runs under the recorder, so a recovery is a trace of its own, and the same model cuts it.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { Prng } from '../../src/collections/prng.js';
import { buildShim } from '../shim/fsync-shim.js';
import { DiskModel, type Tree } from './disk-model.js';
import { survivalOf } from './replay.js';
import { Kind, readTrace } from './trace.js';

const ROOT = 'recovering';
const TRACE = 'recovery-trace';
const DISK = 'state';

/** Prepares `recording`, and returns the environment of a process that records its recoveries. */
export function recordingEnvironment(recording: string): Record<string, string> {
  const [root, trace] = [path.join(recording, ROOT), path.join(recording, TRACE)];
  fs.mkdirSync(root, { recursive: true });
  fs.writeFileSync(trace, '');
  return {
    LD_PRELOAD: buildShim('write-recorder'),
    HOLDFAST_RECORD_ROOT: fs.realpathSync(root),
    HOLDFAST_RECORD_TRACE: trace,
    UV_USE_IO_URING: '0',
  };
}

/** One recorded recovery. Create it, write a state to `directory`, call begin(), and recover. */
export class Recovery {
  readonly directory: string;
  private readonly traceFile: string;
  private stateRecords = 0;

  constructor(recording: string) {
    this.directory = path.join(recording, ROOT, DISK);
    this.traceFile = path.join(recording, TRACE);
    fs.rmSync(this.directory, { recursive: true, force: true });
    fs.truncateSync(this.traceFile);
  }

  /** What was written so far has survived the first cut, so it is durable. */
  begin(): void {
    this.stateRecords = readTrace(this.traceFile).length;
  }

  /** What a cut at a random step of the recovery leaves. Null if the recovery changed nothing. */
  cut(prng: Prng): Tree | null {
    const records = readTrace(this.traceFile);
    const replayUntil = (end: number): { model: DiskModel; changes: number[] } => {
      const model = new DiskModel();
      const changes: number[] = [];
      for (const [at, record] of records.slice(0, end).entries()) {
        const isLockFile = path.basename(model.apply(record)).startsWith('lock');
        if (at + 1 === this.stateRecords) model.flushAll();
        const isChange = record.kind !== Kind.Flush && record.kind !== Kind.WriteFlushed;
        if (at >= this.stateRecords && isChange && !isLockFile) changes.push(at);
      }
      return { model, changes };
    };
    const { changes } = replayUntil(records.length);
    if (changes.length === 0) return null;
    const last = changes[prng.below(changes.length)]!;
    return replayUntil(last + 1).model.cut(DISK, survivalOf(prng));
  }
}
