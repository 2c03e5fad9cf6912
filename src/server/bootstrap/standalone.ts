/**
 * Keeps a forgotten --peers from splitting a cluster. A node without peers does not start on a
 * cluster member's data directory, and one that was created without peers does not pose as a
 * member of a larger cluster. A file in the directory records how it was created.
 */
import fs from 'node:fs';
import path from 'node:path';
import {
  DATA_DIRECTORY_MODE,
  isUnfinished,
  makeDirectories,
} from '../../storage/log/directories.js';
import { statePath } from '../../storage/scrub/state-check.js';
import type { ServeOptions } from '../serve-options.js';
import { BootstrapRefused } from './bootstrap.js';
import { readableIdentity } from './readable-identity.js';

type Options = Pick<ServeOptions, 'dataDirectory' | 'isStandalone' | 'members' | 'nodeId'>;

const MARKER = 'This data directory was created by `holdfast serve` without --peers.\n';

function markerOf(dataDirectory: string): string {
  return path.join(dataDirectory, 'STANDALONE');
}

function refuseMember(dataDirectory: string, memberIds: readonly number[]): never {
  throw new BootstrapRefused(
    `${dataDirectory} belongs to a cluster of the nodes ${memberIds.join(', ')}. Start it with ` +
      'that cluster’s --peers or --config.',
  );
}

/** Null if the directory is new or unreadable. */
function recordedIds(dataDirectory: string): readonly number[] | 'none' | null {
  const { state, bootstrapRecord } = readableIdentity(dataDirectory) ?? {};
  if (state?.bootstrapRecord === null) return 'none';
  return bootstrapRecord?.members.map(({ nodeId }) => nodeId) ?? null;
}

/** Changes nothing on disk. Throws BootstrapRefused. */
export function checkStandaloneDirectory({ dataDirectory, isStandalone, nodeId }: Options): void {
  if (!isStandalone) return;
  const ids = recordedIds(dataDirectory);
  if (ids === null) return;
  if (ids !== 'none') {
    if (ids.some((id) => id !== nodeId)) refuseMember(dataDirectory, ids);
  } else if (!fs.existsSync(markerOf(dataDirectory))) {
    // The other members may have stored a record that counts on this directory.
    throw new BootstrapRefused(
      `${dataDirectory} belongs to a node that was waiting for its cluster. Start it with that ` +
        'cluster’s --peers or --config, or give a single node an empty directory.',
    );
  }
}

/** Marks a new directory of a node without peers, and unmarks one that never bootstrapped. */
export function markStandaloneDirectory({ dataDirectory, isStandalone }: Options): void {
  const marker = markerOf(dataDirectory);
  if (!isStandalone) {
    if (fs.existsSync(marker) && !Array.isArray(recordedIds(dataDirectory))) fs.rmSync(marker);
    return;
  }
  if (fs.existsSync(statePath(dataDirectory)) || isUnfinished(dataDirectory)) return;
  try {
    makeDirectories(dataDirectory, DATA_DIRECTORY_MODE);
    fs.writeFileSync(marker, MARKER, { flush: true });
  } catch {
    // Opening the log fails for the same reason, and says what to do.
  }
}

/** Checks the current members, which may differ from the recorded ones. Throws BootstrapRefused. */
export function checkStandaloneMembers(options: Options, memberIds: readonly number[]): void {
  const { dataDirectory, isStandalone, members } = options;
  const marker = markerOf(dataDirectory);
  if (memberIds.length > 1) {
    if (isStandalone) refuseMember(dataDirectory, memberIds);
    fs.rmSync(marker, { force: true });
  } else if (members.length > 1 && fs.existsSync(marker)) {
    throw new BootstrapRefused(
      `${dataDirectory} holds a single-node cluster that was started without --peers, so it ` +
        'would ' +
        'grant locks without the other nodes. For a new cluster, use an empty directory. To ' +
        'grow this one, name only this node in --peers until `holdfast member add` has run.',
    );
  }
}
