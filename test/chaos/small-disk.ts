/** A small tmpfs for one node that can be filled and emptied. Needs permission to mount. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, rmSync, statfsSync } from 'node:fs';
import path from 'node:path';
import { LOG_FREE_BYTES_MIN } from '../../src/limits.js';

const SIZE_MIB = 400;

export class SmallDisk {
  private constructor(private readonly directory: string) {}

  /** Mounts it on `directory`, or says why not. */
  static mount(directory: string, mib = SIZE_MIB): SmallDisk | string {
    const words = ['-t', 'tmpfs', '-o', `size=${mib}m`, 'tmpfs', directory];
    const result = spawnSync('mount', words, { encoding: 'utf8' });
    return result.status === 0 ? new SmallDisk(directory) : `mount: ${result.stderr.trim()}`;
  }

  /**
   * Leaves `leftBytes` free: by default less than a node's log wants. What the node gives back is
   * filled by the next call.
   */
  fill(leftBytes = LOG_FREE_BYTES_MIN / 2): void {
    const { bavail, bsize } = statfsSync(this.directory);
    const bytes = bavail * bsize - leftBytes;
    if (bytes < bsize) return;
    try {
      appendFileSync(this.filling, Buffer.alloc(bytes - (bytes % bsize), 1));
    } catch (error) {
      // The node has taken some of the room meanwhile, so the disk is full.
      if (leftBytes > 0 || (error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    }
  }

  empty(): void {
    rmSync(this.filling, { force: true });
  }

  unmount(): void {
    spawnSync('umount', ['-l', this.directory]);
  }

  private get filling(): string {
    return path.join(this.directory, 'filling');
  }
}
