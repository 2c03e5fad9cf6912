/**
 * The archives in this directory. Each has files as an older build wrote them, and what that build
 * said about them in `contents.json`. store.ts makes those of a new release.
 */
import * as commits from '../../model/older-build.js';
import { projectFile } from '../../repo/paths.js';
import { releaseNamed, releasesFrom } from './releases.js';

/** A data directory and a backup of a cluster of one node. */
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
  /** For a shard, from 0.5.0 on: the ticket of a lease on `eu/sent` in s1. */
  readonly ticket?: string;
}

/** The archive `five-RELEASE`, with the directories `node-1` to `node-5` of one cluster. */
export interface FiveContents {
  /** The last revision that the cluster acknowledged. */
  readonly revision: number;
  /** The fencing token of each lock that is held. */
  readonly tokens: Record<string, number>;
  /** The id of the lease on `wanted`, for which a request waits. */
  readonly leaseId: string;
  /** The ticket of a lease on `sent`, from 0.4.0 on. */
  readonly ticket?: string;
  readonly nodeIds: {
    /** It lacks nearly everything. */
    readonly farBehind: number;
    /** It lacks the last leases and the waiter. */
    readonly behind: number;
    /** These two have every acknowledged entry. */
    readonly complete: readonly [number, number];
    /** The last leader. It alone has an entry that acquires `uncommitted`. */
    readonly ahead: number;
  };
}

/** The archive `grace-RELEASE`. Its `data` was restored, and a request waits there for `wanted`. */
export interface GraceContents {
  /** The restore promised tokens above this one. */
  readonly above: number;
}

/** The archive `differing-shards`, with `data` of main and `data-s1`, both of feature level 9. */
export interface DifferingContents {
  readonly adminToken: string;
  /** Only s1 has revoked this token. Only main has the policy for `short/`. */
  readonly revoked: { readonly id: string; readonly token: string };
  /** The fencing token of each lock that is held. The names under `eu/` are in s1. */
  readonly tokens: Record<string, number>;
}

/** The archive `restored-twice`, with the backups `first` and `last` of one line of clusters. */
export interface RestoredTwiceContents {
  /** The greatest token, from after the second restore. */
  readonly token: number;
  /** The wall clock after the last backup. */
  readonly unixMs: number;
}

/**
 * The archive `files-RELEASE`, with the configuration files of the manual, and what `certs init`,
 * `key generate` and `profile set` wrote.
 */
export interface FilesContents {
  /** Where the files were, because paths in the other members are absolute. */
  readonly directory: string;
  /** The wall clock after the certificates were issued. */
  readonly unixMs: number;
  /** By file, the rows of `serve --check --json` that do not come from a default. */
  readonly configurations: Record<string, readonly ConfigurationRow[]>;
  /** The output of `key fingerprint --json` for `master.key`. */
  readonly key: object;
  /** The output of `profile list --json`, from 0.2.0 on. */
  readonly profiles?: object;
}

export interface ConfigurationRow {
  readonly name: string;
  readonly value: string;
  readonly source: string;
}

export const FILES_RELEASES = releasesFrom('0.1.0-second');

/** Releases whose restored cluster is stored in its grace period. */
export const GRACE_RELEASES = [
  releaseNamed('0.1.0'),
  releaseNamed('0.2.0'),
  ...releasesFrom('0.6.0'),
];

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
  // Shards forget changes by another rule than in 0.4.0, at the same level.
  { ...releaseNamed('0.5.0'), name: '0.5.0-shard', isShard: true },
  ...releasesFrom('0.6.0').flatMap((release): Archive[] => [
    release,
    { ...release, name: `${release.name}-encrypted`, isEncrypted: true },
    { ...release, name: `${release.name}-shard`, isShard: true },
  ]),
];

export function fileOf(name: string): string {
  return projectFile(`test/cluster/stored/${name}.tar.gz`);
}

export function jsonLines(text: string): object[] {
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}
