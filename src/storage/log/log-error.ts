/** The errors with which a log refuses to open. Failures of a running log end the node (I10). */

export const LogErrorCode = {
  /** Another process has the data directory open. */
  DirectoryLocked: 'FOLDER_LOCKED',
  /** The directory belongs to another node id. */
  DirectoryForeign: 'FOLDER_FOREIGN',
  /** A file was written by a build with another format. */
  FormatUnknown: 'FORMAT_UNKNOWN',
  /** The record of term, vote and identity is damaged. */
  StateCorrupt: 'STATE_CORRUPT',
  /** A segment or the write-ahead tail is damaged or missing. */
  LogCorrupt: 'LOG_CORRUPT',
  /** The data directory cannot be made. */
  DirectoryUnusable: 'FOLDER_UNUSABLE',
  /** The thread that owns the log ended before it had opened it. */
  ThreadFailed: 'THREAD_FAILED',
  /** The data is encrypted, and no master key was given. */
  KeyMissing: 'KEY_MISSING',
  /** The data is encrypted with another master key. */
  KeyWrong: 'KEY_WRONG',
  /** A master key cannot be read, or is malformed or weak. */
  KeyUnusable: 'KEY_UNUSABLE',
  /** The file with the wrapped data keys is damaged or missing. */
  KeysDamaged: 'KEYS_DAMAGED',
} as const;
export type LogErrorCode = (typeof LogErrorCode)[keyof typeof LogErrorCode];

export class LogError extends Error {
  override readonly name = 'LogError';

  constructor(
    readonly code: LogErrorCode,
    message: string,
  ) {
    super(message);
  }
}

const REPAIR =
  'Leave this node stopped: holdfast repair brings a damaged log or snapshot back, holdfast ' +
  'member replace any node. The others hold what it acknowledged, and the cluster runs on while ' +
  'a majority of it does.';

/** A damaged log; the message names the path and the remedy. */
export function corruptLog(path: string, found: string): LogError {
  return new LogError(LogErrorCode.LogCorrupt, `${path}: ${found}. ${REPAIR}`);
}

/** A damaged state record; the message names the path and the remedy. */
export function corruptState(path: string, found: string): LogError {
  return new LogError(LogErrorCode.StateCorrupt, `${path}: ${found}. ${REPAIR}`);
}
