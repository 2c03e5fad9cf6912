/**
 * How many bytes and files an ordinary user may still write on a file system.
 *
 * Block counts are in units of `frsize`, which only recent versions of Node report. It differs from
 * `bsize` on virtiofs, where `bsize` is the transfer size of 1 MiB and a block has 4 KiB.
 */
import type { StatsFs } from 'node:fs';

/** The `type` of FUSE file systems, virtiofs among them: statfs(2). */
const FUSE_SUPER_MAGIC = 0x6573_5546;
const VIRTIOFS_TRANSFER_BYTES = 1 << 20;
const VIRTIOFS_BLOCK_BYTES = 4_096;

type BlockCounts = Pick<StatsFs, 'type' | 'bsize' | 'bavail'> & { readonly frsize?: number };

/** Infinity on a file system without a fixed number of inodes, which reports none at all. */
export function freeInodesIn({ files, ffree }: Pick<StatsFs, 'files' | 'ffree'>): number {
  return files > 0 ? ffree : Number.POSITIVE_INFINITY;
}

/** Takes the result of statfs. */
export function freeBytesIn({ type, bsize, bavail, frsize = 0 }: BlockCounts): number {
  if (frsize > 0) return bavail * frsize;
  const isVirtiofs = type === FUSE_SUPER_MAGIC && bsize === VIRTIOFS_TRANSFER_BYTES;
  return bavail * (isVirtiofs ? VIRTIOFS_BLOCK_BYTES : bsize);
}
