/**
 * The file in which a node remembers that it or a leader has lost entries. It is apart from the
 * state record, whose format every release must read. It counts only for the cluster that wrote it.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { Loss } from '../core/raft/effects.js';
import type { LossPort } from '../replica/ports.js';
import { LogError, LogErrorCode } from './log/log-error.js';
import { replaceFile } from './replace-file.js';

const FILE_NAME = 'lost-entries.json';

function readLoss(file: string, clusterId: string): Loss | undefined {
  if (!fs.existsSync(file)) return undefined;
  try {
    const { cluster_id: writer, index, term, is_ahead } = JSON.parse(fs.readFileSync(file, 'utf8'));
    if (typeof writer === 'string' && [index, term].every(Number.isSafeInteger)) {
      return writer === clusterId ? { index, term, isAhead: is_ahead === true } : undefined;
    }
  } catch {
    // The message below covers this case too.
  }
  throw new LogError(
    LogErrorCode.StateCorrupt,
    `${file} is damaged or unreadable. It says that entries were lost, so replace this node’s ` +
      'disk. To start it anyway, delete the file while all other voters run.',
  );
}

/** Throws LogError if the file is damaged. A failed write only calls `onFailure`. */
export function openLossFile(
  dataDirectory: string,
  clusterId: Uint8Array,
  onFailure: (message: string) => void,
): LossPort {
  const file = path.join(dataDirectory, FILE_NAME);
  const id = Buffer.from(clusterId).toString('hex');
  const store = ({ index, term, isAhead }: Loss): void => {
    try {
      replaceFile(file, `${JSON.stringify({ cluster_id: id, index, term, is_ahead: isAhead })}\n`);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      onFailure(`${file} cannot be written (${code}); replace this node before it restarts`);
    }
  };
  return { stored: readLoss(file, id), store };
}
