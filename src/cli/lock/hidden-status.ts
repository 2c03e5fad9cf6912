/**
 * Says whether the watchdog would take a command's death by a real-time signal for exit code 0.
 *
 * It reads the true status from /proc, which takes a second thread (job-start.ts). Linux withholds
 * the status of a process that has changed its user or group.
 */
import { accessSync, constants, realpathSync, type Stats, statSync } from 'node:fs';
import path from 'node:path';
import { hasRoomForThread } from '../watchdog/job-start.js';

const SET_ID_BITS = 0o6000;
/** A launcher may replace itself with one of its first arguments, as in `nice sudo job`. */
const LAUNCHER_WORDS_MAX = 16;
/** The directories in which Node looks for a command if PATH is unset. */
const PATH_DEFAULT = '/usr/bin:/bin';

function executableOf(command: string): Stats | undefined {
  const directories = (process.env['PATH'] ?? PATH_DEFAULT).split(':');
  const files = command.includes('/') ? [command] : directories.map((d) => path.join(d, command));
  for (const file of files) {
    try {
      accessSync(file, constants.X_OK);
      const stats = statSync(file);
      if (stats.isFile()) return stats;
    } catch {
      // The search goes on, as that of execvp(3) does.
    }
  }
  return undefined;
}

/** Node cannot start a worker thread if the working directory has been deleted. */
function hasWorkingDirectory(): boolean {
  try {
    return realpathSync.native('.') !== '';
  } catch {
    return false;
  }
}

/** False for a command that cannot be started, so that the watchdog reports why. */
export function hasHiddenStatus(command: string, args: readonly string[]): boolean {
  if (process.platform !== 'linux' || executableOf(command) === undefined) return false;
  const words = [command, ...args.join(' ').split(/\s+/, LAUNCHER_WORDS_MAX)];
  const isSetId = (word: string): boolean => ((executableOf(word)?.mode ?? 0) & SET_ID_BITS) !== 0;
  return words.some(isSetId) || !hasRoomForThread() || !hasWorkingDirectory();
}
