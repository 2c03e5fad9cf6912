/** The releases whose stored data must open. The recorders write the files of the newest. */
import * as commits from '../../model/older-build.js';

export interface Release {
  /** Part of the name of each file that is recorded for the release. */
  readonly name: string;
  readonly commit: string;
  /** Its highest feature level. */
  readonly level: number;
}

/** The oldest comes first. */
export const RELEASES: readonly Release[] = [
  { name: '0.1.0', commit: commits.VERSION_0_1_COMMIT, level: 3 },
  { name: '0.1.0-second', commit: commits.LEVEL_6_COMMIT, level: 6 },
  { name: '0.2.0', commit: commits.LEVEL_9_COMMIT, level: 9 },
  { name: '0.3.0', commit: commits.LEVEL_10_COMMIT, level: 10 },
  { name: '0.4.0', commit: commits.VERSION_0_4_COMMIT, level: 11 },
  { name: '0.5.0', commit: commits.VERSION_0_5_COMMIT, level: 11 },
  { name: '0.6.0', commit: commits.VERSION_0_6_COMMIT, level: 12 },
  { name: '0.7.0', commit: commits.LEVEL_13_COMMIT, level: 13 },
];

/** The named release and all later ones. */
export function releasesFrom(name: string): readonly Release[] {
  const at = RELEASES.findIndex((release) => release.name === name);
  if (at < 0) throw new Error(`There is no release ${name}.`);
  return RELEASES.slice(at);
}

export function releaseNamed(name: string): Release {
  return releasesFrom(name)[0]!;
}
