/**
 * Logs and snapshots that earlier releases wrote, with what those releases made of them.
 *
 * The files in records/ are JSON, compressed with Brotli. Never change or regenerate one: no later
 * build can say what an earlier one did. The program that wrote them is in the history:
 * `git log --full-history -- test/model/old-logs/recorder`.
 */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import type { RestoreInputs } from '../../../src/core/locks/snapshot/restored-state.js';
import type { Settings } from '../../../src/schema/settings.js';

/** Relative to the root of the project. */
export const RECORDS_DIRECTORY = 'test/model/old-logs/records';
/** The token of the administrator in every log that turns authentication on. */
export const RECORDED_ROOT = 'the token of root';

/** What one entry did. trace.ts lists the fields of each row. */
export interface Step {
  /** The first eight digits. */
  readonly digest: string;
  readonly revision: number;
  readonly results: readonly unknown[];
  readonly completions: readonly unknown[];
  readonly events: readonly unknown[];
}

export interface StoredSnapshot {
  /** How many of the log's entries it includes. */
  readonly entryCount: number;
  readonly digest: string;
  /** In hex. */
  readonly chunks: readonly string[];
}

/** The first state of a cluster that was restored from the end of the log. */
export interface StoredRestore {
  readonly restoredBy: string;
  readonly inputs: RestoreInputs;
  readonly snapshot: StoredSnapshot;
}

export interface OldLog {
  readonly name: string;
  /** The commit whose leader wrote the entries. Null if they are made up: no leader logs them. */
  readonly writtenBy: string | null;
  /** The commit whose lock machine gave the steps and the snapshots. */
  readonly readBy: string;
  /** The feature level after the last entry. */
  readonly level: number;
  /** Every byte of the cluster id. */
  readonly idByte: number;
  readonly settings: Settings;
  /** Null if the log begins at index 1. */
  readonly start: StoredSnapshot | null;
  /** In hex. */
  readonly entries: readonly string[];
  readonly steps: readonly Step[];
  readonly snapshots: readonly StoredSnapshot[];
  readonly restores: readonly StoredRestore[];
}

export function readOldLogs(directory: string): OldLog[] {
  return readdirSync(directory)
    .sort()
    .flatMap((file): OldLog[] => {
      const text = brotliDecompressSync(readFileSync(path.join(directory, file))).toString();
      return JSON.parse(text);
    });
}
