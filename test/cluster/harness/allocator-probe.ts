/**
 * Preloaded into a process. On SIGUSR2 it fills 64 MiB with blocks of BLOCK_BYTES, each followed by
 * a small one that stays, and frees the large ones. From then on it prints how many MiB more are
 * resident than before.
 */
import { writeSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const MIB = 2 ** 20;
const blockBytes = Number(process.env['BLOCK_BYTES']);
const kept: Buffer[] = [];

function fragment(): void {
  const blocks: Buffer[] = [];
  for (let bytes = 0; bytes < 64 * MIB; bytes += blockBytes) {
    blocks.push(Buffer.alloc(blockBytes, 1));
    kept.push(Buffer.alloc(200, 1));
  }
  // Small blocks may fill older gaps, so this one keeps the end of the heap in use.
  kept.push(Buffer.alloc(Math.min(blockBytes, 100_000), 1));
  kept.push(blocks.pop() as Buffer);
}

process.on('SIGUSR2', () => {
  setFlagsFromString('--expose-gc');
  const gc: () => void = runInNewContext('gc');
  // The second collection waits until the buffers of the first are freed.
  const collect = (): void => [gc, gc].forEach((each) => void each());
  // A snapshot frees such a buffer, which teaches glibc to take smaller ones from its heap.
  Buffer.alloc(16 * MIB);
  collect();
  const before = process.memoryUsage.rss();
  fragment();
  collect();
  const report = () => Math.round((process.memoryUsage.rss() - before) / MIB);
  writeSync(1, `kept at once ${report()}\n`);
  setInterval(() => writeSync(1, `kept now ${report()}\n`), 50).unref();
});
