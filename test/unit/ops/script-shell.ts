/** Runs the scripts of docs/deploy here, with mocks of the programs that reach other machines. */
import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { compiledFile, projectFile } from '../../repo/paths.js';

export const HOLDFAST = `exec '${process.execPath}' '${compiledFile('src/cli/main.ts')}' "$@"`;

/** The start of a mock of the command, which leaves the decisions to the real one. */
export const REAL_DECISIONS = `[ "$1" != decide ] || ${HOLDFAST}`;

/** A mock of the command of 0.6.0, which shows its help whatever the other words are. */
export const EARLIER_COMMAND = 'case $* in *--help) exit 0 ;; esac; exit 64';

/** `status --json` of a healthy cluster of three, with these fields changed. */
export function statusJson(changes: object = {}): object {
  const quorums = [
    [1, 2],
    [1, 3],
    [2, 3],
  ];
  const faults = { missing: [], detached: [], impaired: [], broken_links: [], disagreeing: [] };
  const nodes = [{ node_id: 1, reachable: true, counters: {}, members: [[1, '127.0.0.1:1']] }];
  return { leader: 1, healthy: true, voters: 3, quorums, nodes, ...faults, ...changes };
}

/**
 * Runs bash in `directory`, which gets the scripts.
 *
 * @param programs the text of a shell script for each name
 */
export function runScript(
  directory: string,
  script: string,
  programs: Readonly<Record<string, string>> = {},
): SpawnSyncReturns<string> {
  const bin = path.join(directory, 'bin');
  fs.mkdirSync(bin, { recursive: true });
  for (const [name, text] of Object.entries({ holdfast: HOLDFAST, ...programs })) {
    fs.writeFileSync(path.join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }
  for (const name of ['shards.sh', 'rolling-restart.sh', 'upgrade.sh', 'disk-id.sh']) {
    fs.copyFileSync(projectFile(`docs/deploy/${name}`), path.join(directory, name));
  }
  const env = { PATH: [bin, path.dirname(process.execPath), process.env['PATH']].join(':') };
  return spawnSync('bash', ['--norc', '-c', script], { cwd: directory, env, encoding: 'utf8' });
}
