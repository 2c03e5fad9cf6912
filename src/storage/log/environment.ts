/**
 * One LMDB environment: a directory with one table of big-endian u64 keys. Commits are synchronous
 * with `overlappingSync` off, so they are durable when they return.
 *
 * Never open one read-only: LMDB shares one environment per file across the process, and the log
 * thread could not use one that a worker had opened that way.
 */
import fs from 'node:fs';
import path from 'node:path';
import * as lmdb from 'lmdb';
import { syncDirectory } from '../sync-directory.js';
import { MAP_BYTES, readMetaPages } from './meta-page.js';
import { PageDamage } from './pages.js';
import { setU64 } from './u64.js';

/**
 * The library registers every environment here by name and never removes or reads it. Each segment
 * has a new name, so the map would eventually fill the log thread's heap.
 */
const EVER_OPENED = Reflect.get(lmdb, 'allDbs') as Map<string, unknown>;

export function dataFile(directory: string): string {
  return path.join(directory, 'data.mdb');
}

/**
 * Describes why the environment in `directory` must not be mapped, or returns null. LMDB does not
 * check the file's length, and touching a page past its end raises SIGBUS.
 */
export function findDamage(directory: string): string | null {
  const file = dataFile(directory);
  if (!fs.existsSync(file)) return 'data.mdb is missing';
  const handle = fs.openSync(file, 'r');
  try {
    readMetaPages(handle);
    return null;
  } catch (error) {
    if (error instanceof PageDamage) return error.message;
    throw error;
  } finally {
    fs.closeSync(handle);
  }
}

/** An open environment. Every method may throw an Error of LMDB; the caller then stops for good. */
export class Environment {
  private readonly database: lmdb.RootDatabase<Uint8Array, Uint8Array>;
  private readonly key = new Uint8Array(8);
  private readonly keyView = new DataView(this.key.buffer);

  private constructor(readonly directory: string) {
    this.database = lmdb.open<Uint8Array, Uint8Array>(directory, {
      encoding: 'binary',
      keyEncoding: 'binary',
      overlappingSync: false,
      compression: false,
      cache: false,
      noSubdir: false,
      maxDbs: 1,
      mapSize: MAP_BYTES,
    });
    EVER_OPENED.clear();
  }

  /**
   * Opens the environment in `directory`, which findDamage has passed; another thread may have it.
   */
  static open(directory: string): Environment {
    return new Environment(directory);
  }

  /**
   * Creates an environment atomically, by building it under another name and renaming it. The file
   * is extended sparsely to `fileBytes`, because LMDB may leave free trailing pages unwritten,
   * which an older node takes for a file that was cut short.
   */
  static create(directory: string, fileBytes: number): Environment {
    const parent = path.dirname(directory);
    const draft = path.join(parent, 'draft');
    fs.rmSync(draft, { recursive: true, force: true });
    fs.mkdirSync(draft);
    const environment = new Environment(draft);
    environment.close();
    const handle = fs.openSync(dataFile(draft), 'r+');
    try {
      fs.ftruncateSync(handle, Math.max(fileBytes, fs.fstatSync(handle).size));
      fs.fsyncSync(handle);
    } finally {
      fs.closeSync(handle);
    }
    syncDirectory(draft);
    fs.renameSync(draft, directory);
    syncDirectory(parent);
    return new Environment(directory);
  }

  /**
   * Durably deletes a closed environment. It is renamed to `draft` first, because a half-deleted
   * directory would look damaged. A leftover draft is removed by the next create or open.
   */
  static delete(directory: string): void {
    const parent = path.dirname(directory);
    const draft = path.join(parent, 'draft');
    fs.rmSync(draft, { recursive: true, force: true });
    if (fs.existsSync(directory)) fs.renameSync(directory, draft);
    syncDirectory(parent);
    fs.rmSync(draft, { recursive: true, force: true });
  }

  /** The value at `key`, valid until the next call of any environment; null when there is none. */
  get(key: number): Uint8Array | null {
    setU64(this.keyView, 0, key);
    const found = this.database.getBinaryFast(this.key);
    if (found === undefined) return null;
    // The library's Buffer has an overridden length, and its slice() does not copy.
    return new Uint8Array(found.buffer, found.byteOffset, found.length);
  }

  /** Inside `commit`: stores `value`, which is copied before this returns. */
  put(key: number, value: Uint8Array): void {
    setU64(this.keyView, 0, key);
    this.database.putSync(this.key, value);
  }

  /** Inside `commit`: deletes the value at `key`, if there is one. */
  delete(key: number): void {
    setU64(this.keyView, 0, key);
    this.database.removeSync(this.key);
  }

  /** Runs `work` as one transaction, on disk when this returns. A throw in `work` undoes it. */
  commit(work: () => void): void {
    this.database.transactionSync(work);
  }

  /** True until the first commit. */
  get isNew(): boolean {
    const { lastTxnId } = this.database.getStats() as { lastTxnId: number };
    this.endReads();
    return lastTxnId === 0;
  }

  /** Ends the read transaction; a long-lived one makes the file grow. */
  endReads(): void {
    this.database.resetReadTxn();
  }

  /** The keys stored, ascending. */
  keys(): number[] {
    const keys: number[] = [];
    for (const key of this.database.getKeys()) {
      const view = new DataView(key.buffer, key.byteOffset, key.byteLength);
      keys.push(view.getUint32(0) * 2 ** 32 + view.getUint32(4));
    }
    this.endReads();
    return keys;
  }

  /** Closes at once: there is never an asynchronous write to wait for. */
  close(): void {
    void this.database.close();
  }
}
