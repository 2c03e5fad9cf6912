/**
 * A small in-memory file system that a drill can fill. Where mounting is not permitted, the drill
 * fails with DRILL_NOT_PERMITTED instead of being skipped.
 */
import { spawnSync } from 'node:child_process';
import { closeSync, fsyncSync, openSync, rmSync, statfsSync, writeSync } from 'node:fs';
import path from 'node:path';
import { MIB } from '../../collections/units.js';
import { LOG_FREE_BYTES_MIN } from '../../limits.js';
import { CliError } from '../terminal/exit-codes.js';

export class SmallDisk {
  private isMounted = true;

  private constructor(private readonly directory: string) {}

  /** Mounts a tmpfs of `mib` MiB on `directory`. Throws CliError DRILL_NOT_PERMITTED. */
  static mount(directory: string, mib: number): SmallDisk {
    const args = ['-t', 'tmpfs', '-o', `size=${mib}m`, 'tmpfs', directory];
    const { status, stderr, error } = spawnSync('mount', args, { encoding: 'utf8' });
    if (status === 0) return new SmallDisk(directory);
    const why = error?.message ?? stderr.trim();
    throw new CliError(
      'DRILL_NOT_PERMITTED',
      `run this drill as root on Linux: it mounts a small file system of its own (${why})`,
    );
  }

  /** Leaves less free space than a node's log needs. Call again to fill what a node frees. */
  fill(): void {
    const { bavail, bsize } = statfsSync(this.directory);
    const chunk = Buffer.alloc(MIB, 1);
    const handle = openSync(this.filling, 'a');
    try {
      for (let left = bavail * bsize - LOG_FREE_BYTES_MIN / 2; left > MIB; left -= MIB) {
        writeSync(handle, chunk);
      }
      fsyncSync(handle);
    } finally {
      closeSync(handle);
    }
  }

  empty(): void {
    rmSync(this.filling, { force: true });
  }

  /** Unmounts it and discards its content, even while files are open. Idempotent. */
  unmount(): void {
    if (this.isMounted) spawnSync('umount', ['-l', this.directory]);
    this.isMounted = false;
  }

  private get filling(): string {
    return path.join(this.directory, 'filling');
  }
}
