/** The recorded disks, and what the scenario keeps on each. */
import type { KeyFiles } from './trace.js';

export interface Site {
  /** A directory below the root, which exists before the recording. */
  readonly disk: string;
  /** The data directory or backup, below the disk. The product has to create the way to it. */
  readonly path: string;
  /** 0 for a backup. */
  readonly nodeId: number;
}

export const MEMBERS: readonly Site[] = [1, 2, 3].map((nodeId) => {
  return { disk: `node-${nodeId}`, path: 'lib/holdfast/data', nodeId };
});
export const BACKUP: Site = { disk: 'backup', path: 'backups/daily/monday', nodeId: 0 };
/** It has a lost+found, so the backup cannot replace it and moves its files in one by one. */
export const MOUNTED_BACKUP: Site = { disk: 'mounted-backup', path: 'mount', nodeId: 0 };
export const RESTORED: Site = { disk: 'restored', path: 'lib/holdfast/new/node-1', nodeId: 1 };
export const SITES: readonly Site[] = [...MEMBERS, BACKUP, MOUNTED_BACKUP, RESTORED];
const CLUSTERS: readonly (readonly Site[])[] = [MEMBERS, [RESTORED]];

export function siteOf(disk: string): Site {
  const site = SITES.find((each) => each.disk === disk);
  if (site === undefined) throw new Error(`there is no disk ${disk}`);
  return site;
}

/** The nodes that form a cluster with the one on `disk`; none for a backup. */
export function clusterOf(disk: string): readonly Site[] {
  return CLUSTERS.find((sites) => sites.some((site) => site.disk === disk)) ?? [];
}

export function keyArguments({ current, previous }: KeyFiles): string[] {
  return [
    ...(current === undefined ? [] : ['--encryption-key-file', current]),
    ...(previous === undefined ? [] : ['--previous-encryption-key-file', previous]),
  ];
}
