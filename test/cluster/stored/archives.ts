/**
 * The archives in this directory. Each has a data directory and a backup as an older build wrote
 * them, and what that build said about their contents. store.ts makes one.
 */
import * as commits from '../../model/older-build.js';
import { projectFile } from '../../repo/paths.js';

export interface Archive {
  readonly name: string;
  readonly level: number;
  readonly commit: string;
  /** The files are encrypted with the archive's file `key`. */
  readonly isEncrypted?: true;
  /**
   * `data` and `backup` are of the shard main, and `data-s1` of a second shard. That one was down
   * during the last changes of access, so they are still in main's journal.
   */
  readonly isShard?: true;
}

/** The archive's file `contents.json`. */
export interface Contents {
  readonly revision: number;
  readonly digest: string;
  /** The fencing token of each lock that is held. */
  readonly tokens: Record<string, number>;
  /** The id of the lease on `held/alone`, for which a request waits. */
  readonly leaseId: string;
  /** The lines of `holdfast audit --json`. */
  readonly audit: object[];
  /** From level 4 authentication is on. The worker may use only the names under `held/`. */
  readonly authTokens?: { readonly admin: string; readonly worker: string };
  /** For a shard: a token that main has revoked, and that s1 still accepts. */
  readonly revokedToken?: string;
}

export const ARCHIVES: readonly Archive[] = [
  { name: 'level-1', level: 1, commit: commits.OLD_COMMIT },
  { name: 'level-2', level: 2, commit: commits.VERSION_0_1_COMMIT },
  { name: 'level-3', level: 3, commit: commits.VERSION_0_1_COMMIT },
  { name: 'level-4', level: 4, commit: commits.LEVEL_4_COMMIT },
  { name: 'level-5', level: 5, commit: commits.LEVEL_5_COMMIT },
  { name: 'level-6', level: 6, commit: commits.LEVEL_6_COMMIT },
  { name: 'level-6-encrypted', level: 6, commit: commits.LEVEL_6_COMMIT, isEncrypted: true },
  { name: 'level-7', level: 7, commit: commits.LEVEL_7_COMMIT },
  { name: 'level-8', level: 8, commit: commits.LEVEL_8_COMMIT },
  { name: 'level-9', level: 9, commit: commits.LEVEL_9_COMMIT },
  { name: 'level-9-encrypted', level: 9, commit: commits.LEVEL_9_COMMIT, isEncrypted: true },
  { name: 'level-10', level: 10, commit: commits.LEVEL_10_COMMIT },
  { name: 'level-10-encrypted', level: 10, commit: commits.LEVEL_10_COMMIT, isEncrypted: true },
  { name: 'level-10-shard', level: 10, commit: commits.LEVEL_10_COMMIT, isShard: true },
  { name: 'level-11', level: 11, commit: commits.LEVEL_11_COMMIT },
  { name: 'level-11-encrypted', level: 11, commit: commits.LEVEL_11_COMMIT, isEncrypted: true },
  { name: 'level-11-shard', level: 11, commit: commits.LEVEL_11_COMMIT, isShard: true },
  { name: 'level-12', level: 12, commit: commits.LEVEL_12_COMMIT },
  { name: 'level-12-encrypted', level: 12, commit: commits.LEVEL_12_COMMIT, isEncrypted: true },
  { name: 'level-12-shard', level: 12, commit: commits.LEVEL_12_COMMIT, isShard: true },
];

export function fileOf({ name }: Archive): string {
  return projectFile(`test/cluster/stored/${name}.tar.gz`);
}

export function jsonLines(text: string): object[] {
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}
