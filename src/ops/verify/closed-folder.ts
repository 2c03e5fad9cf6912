/**
 * Checks that a path is a node's data directory and that no process has it open. It takes no lock.
 */
import fs from 'node:fs';
import path from 'node:path';
import { CliError } from '../terminal/exit-codes.js';
import { OptionError } from '../terminal/option-error.js';

const FOLDER_PARTS = ['state', 'log', 'snapshots'] as const;

/** Rejects with OptionError, or with CliError FOLDER_IN_USE. */
export async function demandClosed(folder: string): Promise<void> {
  const isThere = FOLDER_PARTS.some((part) => fs.existsSync(path.join(folder, part)));
  if (!isThere) throw new OptionError('--folder', `${folder} is not a node’s data directory`);
  const { findFolderHolder } = await import('../../storage/log/folder-lock.js');
  const holder = await findFolderHolder(folder);
  if (holder === null) return;
  const message =
    `Stop ${holder} first: it has ${folder} open, and what it writes looks like damage. ` +
    'A running node is verified by its cluster: holdfast verify --scrub.';
  throw new CliError('FOLDER_IN_USE', message, { folder });
}
