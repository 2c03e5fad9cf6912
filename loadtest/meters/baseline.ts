/**
 * Measures the machine's current speed without the product, in about a second: sequential flushed
 * appends, and a checksum on one core. It gives context to a run's results; native-bench has the
 * full set of measurements.
 */
import { closeSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { crc32 } from 'node:zlib';

const SYNC_MS = 600;
const CRC_MS = 200;
const BLOCK_BYTES = 20_000;
const CRC_BYTES = 1 << 20;
const MS_PER_S = 1_000;

export interface Baseline {
  /** Appends of 20 kB per second, each flushed before the next. */
  readonly append_fdatasync_per_second: number;
  /** MiB a second of CRC-32 on one core. */
  readonly crc32_mib_per_second: number;
}

function perSecond(work: () => void, forMs: number): number {
  const startedMs = performance.now();
  let count = 0;
  for (;;) {
    work();
    count += 1;
    const elapsedMs = performance.now() - startedMs;
    if (elapsedMs >= forMs) return (count * MS_PER_S) / elapsedMs;
  }
}

export function measureBaseline(): Baseline {
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-baseline-'));
  const handle = openSync(path.join(directory, 'log'), 'a');
  try {
    const block = Buffer.alloc(BLOCK_BYTES, 7);
    const syncs = perSecond(() => {
      writeSync(handle, block);
      fdatasyncSync(handle);
    }, SYNC_MS);
    const memory = Buffer.alloc(CRC_BYTES, 7);
    const crcs = perSecond(() => crc32(memory), CRC_MS);
    return {
      append_fdatasync_per_second: Math.round(syncs),
      crc32_mib_per_second: Math.round(crcs),
    };
  } finally {
    closeSync(handle);
    rmSync(directory, { recursive: true, force: true });
  }
}
