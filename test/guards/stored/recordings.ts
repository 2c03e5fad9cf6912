/**
 * What the guards of each release have stored, in the files `GUARD-RELEASE.gz` of this directory.
 * A release that stored the same as the one before it has no file. store.ts makes the files.
 */
import fs from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { type Release, releasesFrom } from '../../cluster/stored/releases.js';
import { projectFile } from '../../repo/paths.js';

export type GuardName = 'postgres' | 'mysql' | 'redis' | 'sqlite' | 'proxy' | 'objects';

/** Under `LOCK` of fences.ts, writer 5 was accepted, writer 4 refused, and reader 8 accepted. */
export const WRITER_TOKEN = 5;
export const READER_TOKEN = 8;
/** This lock's mark was raised by a barrier, and never written under. */
export const BARRIER = { lock: 'Größe/鍵 7', token: 2 ** 53 - 2 };

export interface Recording {
  readonly release: Release;
  /** A script for the SQL servers, a database file for SQLite and the proxy, or else JSON. */
  readonly bytes: Buffer;
}

function guardReleases(guard: GuardName): readonly Release[] {
  return releasesFrom(guard === 'mysql' ? '0.5.0' : '0.1.0-second');
}

export function keepsSharedMark(release: Release): boolean {
  return releasesFrom('0.2.0').includes(release);
}

/** True if PostgreSQL's table `accounts` has the trigger for rows. */
export function hasRowTrigger(release: Release): boolean {
  return releasesFrom('0.6.0').includes(release);
}

/** True if PostgreSQL's schema and triggers need no update. */
export function hasTodaysSchema(release: Release): boolean {
  return releasesFrom('0.7.0').includes(release);
}

export function fileOf(guard: GuardName, release: Release): string {
  return projectFile(`test/guards/stored/${guard}-${release.name}.gz`);
}

/** The oldest comes first. Throws if the guard's first release has no file. */
export function recordingsOf(guard: GuardName): Recording[] {
  return guardReleases(guard)
    .filter((release, at) => at === 0 || fs.existsSync(fileOf(guard, release)))
    .map((release) => ({ release, bytes: gunzipSync(fs.readFileSync(fileOf(guard, release))) }));
}
