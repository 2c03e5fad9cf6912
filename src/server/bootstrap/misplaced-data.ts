/**
 * Finds a data directory that was moved into the configured one instead of in its place. Ignoring
 * it would lead to a new cluster, whose fencing tokens start again.
 */
import fs from 'node:fs';
import path from 'node:path';
import { isUnfinished } from '../../storage/log/directories.js';
import { readIdentity, statePath } from '../../storage/scrub/state-check.js';

/** Why no cluster may be created in `dataDirectory`; '' if one may, or if it has one. */
export function misplacedDataIn(dataDirectory: string): string {
  try {
    const inner = fs
      .readdirSync(dataDirectory)
      .map((name) => path.join(dataDirectory, name))
      .find((directory) => !isUnfinished(directory) && fs.existsSync(statePath(directory)));
    if (inner === undefined) return '';
    const isNew = !fs.existsSync(statePath(dataDirectory));
    if (!isNew && readIdentity(dataDirectory).state?.bootstrapRecord !== null) return '';
    return (
      `${inner} is a data directory, but --data names the directory above it. Stop the node, ` +
      `and move it in place of ${dataDirectory}, or name it in --data`
    );
  } catch (error) {
    // Opening the log reports a directory that cannot be read.
    if (error instanceof Error && 'syscall' in error) return '';
    throw error;
  }
}
