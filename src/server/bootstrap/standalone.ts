/**
 * Keeps a forgotten --peers from splitting a cluster. A node without peers does not start on a
 * cluster member's data directory, and one that was created without peers does not pose as a
 * member of a larger cluster. A file in the directory records how it was created.
 */
import fs from 'node:fs';
import path from 'node:path';
import { isUnfinished, makeFolders } from '../../storage/log/folders.js';
import { readIdentity, statePath } from '../../storage/scrub/state-check.js';
import type { ServeOptions } from '../serve-options.js';
import { BootstrapRefused } from './bootstrap.js';

type Options = Pick<ServeOptions, 'dataFolder' | 'isStandalone' | 'members' | 'nodeId'>;

const MARKER = 'This data directory was created by `holdfast serve` without --peers.\n';

function markerOf(dataFolder: string): string {
  return path.join(dataFolder, 'STANDALONE');
}

function refuseMember(dataFolder: string, memberIds: readonly number[]): never {
  throw new BootstrapRefused(
    `${dataFolder} belongs to a cluster of the nodes ${memberIds.join(', ')}. Start it with ` +
      'that cluster’s --peers or --config.',
  );
}

/** Null if the directory is new or unreadable. Opening the log reports the latter. */
function recordedIds(dataFolder: string): readonly number[] | 'none' | null {
  if (!fs.existsSync(statePath(dataFolder))) return null;
  try {
    const { state, bootstrapRecord } = readIdentity(dataFolder);
    if (state?.bootstrapRecord === null) return 'none';
    return bootstrapRecord?.members.map(({ nodeId }) => nodeId) ?? null;
  } catch (error) {
    if (error instanceof Error && 'syscall' in error) return null;
    throw error;
  }
}

/** Changes nothing on disk. Throws BootstrapRefused. */
export function checkStandaloneFolder({ dataFolder, isStandalone, nodeId }: Options): void {
  if (!isStandalone) return;
  const ids = recordedIds(dataFolder);
  if (ids === null) return;
  if (ids !== 'none') {
    if (ids.some((id) => id !== nodeId)) refuseMember(dataFolder, ids);
  } else if (!fs.existsSync(markerOf(dataFolder))) {
    // The other members may have stored a record that counts on this directory.
    throw new BootstrapRefused(
      `${dataFolder} belongs to a node that was waiting for its cluster. Start it with that ` +
        'cluster’s --peers or --config, or give a single node an empty directory.',
    );
  }
}

/** Marks a new directory of a node without peers, and unmarks one that never bootstrapped. */
export function markStandaloneFolder({ dataFolder, isStandalone }: Options): void {
  const marker = markerOf(dataFolder);
  if (!isStandalone) {
    if (fs.existsSync(marker) && !Array.isArray(recordedIds(dataFolder))) fs.rmSync(marker);
    return;
  }
  if (fs.existsSync(statePath(dataFolder)) || isUnfinished(dataFolder)) return;
  try {
    makeFolders(dataFolder);
    fs.writeFileSync(marker, MARKER, { flush: true });
  } catch {
    // Opening the log fails for the same reason, and says what to do.
  }
}

/** Checks the current members, which may differ from the recorded ones. Throws BootstrapRefused. */
export function checkStandaloneMembers(options: Options, memberIds: readonly number[]): void {
  const { dataFolder, isStandalone, members } = options;
  const marker = markerOf(dataFolder);
  if (memberIds.length > 1) {
    if (isStandalone) refuseMember(dataFolder, memberIds);
    fs.rmSync(marker, { force: true });
  } else if (members.length > 1 && fs.existsSync(marker)) {
    throw new BootstrapRefused(
      `${dataFolder} holds a single-node cluster that was started without --peers, so it would ` +
        'grant locks without the other nodes. For a new cluster, use an empty directory. To ' +
        'grow this one, name only this node in --peers until `holdfast member add` has run.',
    );
  }
}
