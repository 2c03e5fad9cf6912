/** Runs the scripts of docs/deploy here, with mocks of the programs that reach other machines. */
import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { compiledFile, projectFile } from '../../repo/paths.js';

export const HOLDFAST = `exec '${process.execPath}' '${compiledFile('src/cli/main.ts')}' "$@"`;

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
  for (const name of ['shards.sh', 'rolling-restart.sh', 'upgrade.sh']) {
    fs.copyFileSync(projectFile(`docs/deploy/${name}`), path.join(directory, name));
  }
  const env = { PATH: [bin, path.dirname(process.execPath), process.env['PATH']].join(':') };
  return spawnSync('bash', ['--norc', '-c', script], { cwd: directory, env, encoding: 'utf8' });
}
