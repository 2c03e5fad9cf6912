/**
 * Encrypts the segments and snapshots of a plain data directory that nothing has open. Each file is
 * written anew and renamed over the old one, so no freed page with plain text survives, and a run
 * that a crash interrupted can be repeated. Damage is carried over, and so is still reported.
 */
import fs from 'node:fs';
import path from 'node:path';
import { historyDirectory } from '../history/history-directory.js';
import { ifThere } from '../if-exists.js';
import { Environment } from '../log/environment.js';
import { corruptLog } from '../log/log-error.js';
import { PageDamage } from '../log/pages.js';
import { encryptRecord } from '../log/record.js';
import { listSegments, segmentDirectory } from '../log/segment-files.js';
import { PageFile } from '../scrub/page-file.js';
import { listStates, logDirectory, type SnapshotPath } from '../scrub/paths.js';
import { removeOtherIncoming } from '../snapshots/snapshot-directory.js';
import { writeDurably } from '../snapshots/snapshot-files.js';
import { syncDirectory } from '../sync-directory.js';
import { type DataKeys, encrypt, isEncryptedWith, Purpose } from './cipher.js';

export interface EncryptEvents {
  /** Called before this many bytes are written; a throw ends the run. */
  beforeWrite(bytes: number): void;
  onNote(text: string): void;
}

const DATA = 'data.mdb';
const SCRATCH = 'encrypting';
const COMMIT_BYTES = 4 << 20;
/** LMDB may leave free trailing pages unwritten, which an older node takes for a truncated file. */
const SLACK_BYTES = 1 << 20;

/**
 * The records that can be read; each is valid until the next. Only the history may lose some: in
 * the log, an unreadable page throws LogError LOG_CORRUPT.
 */
function* recordsIn(segment: string): Generator<readonly [number, Uint8Array], void> {
  const isInLog = path.basename(path.dirname(segment)) === 'log';
  let file: PageFile | null = null;
  try {
    file = PageFile.open(segment);
    for (const item of file.walk()) {
      if (item.kind === 'record') yield [item.key, item.value];
      else if (isInLog) throw new PageDamage(item.found);
    }
  } catch (error) {
    if (!(error instanceof PageDamage)) throw error;
    if (isInLog) throw corruptLog(segment, error.message);
  } finally {
    file?.close();
  }
}

class FileEncrypter {
  constructor(
    private readonly scratch: string,
    private readonly keys: DataKeys,
    private readonly events: EncryptEvents,
  ) {}

  /** An empty segment is rewritten too, because a truncation leaves its records in freed pages. */
  segment(directory: string): void {
    const [first] = recordsIn(directory);
    if (first !== undefined && isEncryptedWith(this.keys, first[1])) return;
    const copy = path.join(this.scratch, 'segment');
    const environment = Environment.create(copy, 0);
    const records = recordsIn(directory);
    let isDone = false;
    while (!isDone) {
      environment.commit(() => {
        isDone = this.copySome(records, environment);
      });
    }
    environment.close();
    const { size } = fs.statSync(path.join(directory, DATA));
    const handle = fs.openSync(path.join(copy, DATA), 'r+');
    try {
      fs.ftruncateSync(handle, Math.max(size, fs.fstatSync(handle).size + SLACK_BYTES));
      fs.fsyncSync(handle);
    } finally {
      fs.closeSync(handle);
    }
    fs.renameSync(path.join(copy, DATA), path.join(directory, DATA));
    fs.rmSync(copy, { recursive: true });
  }

  snapshot({ directory, index }: SnapshotPath): void {
    const copy = path.join(this.scratch, 'chunk');
    for (const name of fs.readdirSync(directory)) {
      const position = /^chunk-(\d+)$/.exec(name)?.[1];
      if (position === undefined) continue;
      const chunk = fs.readFileSync(path.join(directory, name));
      if (isEncryptedWith(this.keys, chunk)) continue;
      this.events.beforeWrite(chunk.length);
      writeDurably(copy, encrypt(this.keys, chunk, Purpose.Chunk, index, Number(position)));
      fs.renameSync(copy, path.join(directory, name));
    }
    syncDirectory(directory);
  }

  /** Copies one transaction's worth of records. Returns true after the last. */
  private copySome(records: ReturnType<typeof recordsIn>, target: Environment): boolean {
    for (let bytes = 0; bytes < COMMIT_BYTES; ) {
      const { value } = records.next();
      if (!value) return true;
      const [index, record] = value;
      const stored = encryptRecord(this.keys, index, record);
      this.events.beforeWrite(stored.length);
      target.put(index, stored);
      bytes += stored.length;
    }
    return false;
  }
}

/** Returns when log, snapshots and history are durably encrypted. Partial downloads are deleted. */
export function encryptFiles(dataDirectory: string, keys: DataKeys, events: EncryptEvents): void {
  const scratch = path.join(dataDirectory, SCRATCH);
  fs.rmSync(scratch, { recursive: true, force: true });
  fs.mkdirSync(scratch);
  removeOtherIncoming(dataDirectory, 0);
  syncDirectory(path.join(dataDirectory, 'snapshots'));
  const encrypter = new FileEncrypter(scratch, keys, events);
  const segments = [logDirectory(dataDirectory), historyDirectory(dataDirectory)]
    .flatMap((parent) =>
      ifThere(() => listSegments(parent), []).map((first) => segmentDirectory(parent, first)),
    )
    .filter((directory) => fs.existsSync(path.join(directory, DATA)));
  for (const [at, directory] of segments.entries()) {
    events.onNote(`encrypting segment ${at + 1} of ${segments.length}`);
    encrypter.segment(directory);
    // Also for a skipped segment: an earlier run may have crashed just after its rename.
    syncDirectory(directory);
  }
  const snapshots = listStates(dataDirectory);
  for (const [at, snapshot] of snapshots.entries()) {
    events.onNote(`encrypting snapshot ${at + 1} of ${snapshots.length}`);
    encrypter.snapshot(snapshot);
  }
  fs.rmSync(scratch, { recursive: true });
}
