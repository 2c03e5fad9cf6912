/** The log thread's part of a start: it prepares, verifies and opens the files that it writes. */
import fs from 'node:fs';
import path from 'node:path';
import { type EncryptEvents, encryptFiles } from '../encryption/encrypt-files.js';
import { writeKeysFile } from '../encryption/keys-file.js';
import { syncDirectory, syncPath } from '../sync-directory.js';
import { createTail } from '../tail/write-ahead-tail.js';
import { type OpenedDirectory, openDirectory } from './group-commit.js';
import type { OpenedLog, ThreadOptions } from './protocol.js';
import type { VerifyEvents } from './verify.js';

export type OpeningPlan = Omit<ThreadOptions, 'ring'>;
export type OpeningEvents = EncryptEvents & VerifyEvents;

export interface OpenedFiles extends Pick<OpenedDirectory, 'state' | 'log'> {
  readonly found: OpenedLog;
}

/**
 * Makes every name on the way to the segments durable. A process that was killed between a rename
 * and its sync leaves a segment that this one can see, but that a power cut would remove.
 */
export function prepareDirectories(directory: string): void {
  const log = path.join(directory, 'log');
  fs.mkdirSync(log, { recursive: true });
  syncDirectory(log);
  syncPath(directory);
}

/**
 * Verifies and opens the data directory. Only a sound one is encrypted or gets a new master key.
 * KEYS is durable before any file needs it, and older versions are locked out before one changes.
 */
function openUnderKeys(options: OpeningPlan, events: OpeningEvents): OpenedDirectory {
  const { directory, keyPlan } = options;
  const opened = openDirectory({ ...options, keys: keyPlan?.keys }, events);
  if (!keyPlan?.change) return opened;
  const { keys, change } = keyPlan;
  if (change.during === null) {
    writeKeysFile(directory, change.after);
    return opened;
  }
  writeKeysFile(directory, change.during);
  opened.state.markEncrypted();
  opened.state.close();
  opened.log.close();
  // The tail keeps plain records of earlier laps.
  if (opened.log.hasTail) createTail(path.join(directory, 'log'), opened.state.current.diskId);
  encryptFiles(directory, keys, events);
  writeKeysFile(directory, change.after);
  return openDirectory({ ...options, keys: { ...keys, acceptsPlain: false } }, events);
}

/** Opens a prepared directory. Throws LogError if it is damaged. */
export function openFiles(plan: OpeningPlan, events: OpeningEvents): OpenedFiles {
  const { state, log, ...rest } = openUnderKeys(plan, events);
  const { term, votedFor, diskId, bootstrapRecord } = state.current;
  const { firstIndex, lastIndex } = log;
  const stored = { term, votedFor, diskId, bootstrapRecord, firstIndex, lastIndex };
  return { state, log, found: { ...stored, ...rest } };
}
