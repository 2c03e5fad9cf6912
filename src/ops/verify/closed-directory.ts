/**
 * Checks that a path is a node's data directory and that no process has it open. It takes no lock.
 */
import fs from 'node:fs';
import path from 'node:path';
import { CliError } from '../terminal/exit-codes.js';
import { OptionError } from '../terminal/option-error.js';

const DIRECTORY_PARTS = ['state', 'log', 'snapshots'] as const;

/** Rejects with OptionError, or with CliError FOLDER_IN_USE. */
export async function demandClosed(directory: string): Promise<void> {
  const isThere = DIRECTORY_PARTS.some((part) => fs.existsSync(path.join(directory, part)));
  if (!isThere) throw new OptionError('--folder', `${directory} is not a node’s data directory`);
  const { findDirectoryHolder } = await import('../../storage/log/directory-lock.js');
  const holder = await findDirectoryHolder(directory);
  if (holder === null) return;
  const message =
    `Stop ${holder} first: it has ${directory} open, and what it writes looks like damage. ` +
    'A running node is verified by its cluster: holdfast verify --scrub.';
  throw new CliError('FOLDER_IN_USE', message, { folder: directory });
}
