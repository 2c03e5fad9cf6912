/** Finds the oldest Go that the client supports, whichever Go is first on PATH. */

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { root } from '../../src/tools/project.mjs';

const manifest = fs.readFileSync(path.join(root, 'src/clients/go/go.mod'), 'utf8');

/** Its major and minor version, such as `1.19`. */
export const OLDEST_GO = /^go (\d+\.\d+)/m.exec(manifest)[1];

/** Puts Debian's build of it first on PATH. A GOROOT would give it another version's library. */
export function withOldestGo({ GOROOT: _other, ...env }) {
  return { ...env, PATH: `/usr/lib/go-${OLDEST_GO}/bin${path.delimiter}${env.PATH}` };
}

/** The major and minor version of the `go` of an environment; undefined if it has none. */
export function goVersionIn(env) {
  const { stdout } = spawnSync('go', ['version'], { env, encoding: 'utf8' });
  return / go(\d+\.\d+)/.exec(stdout ?? '')?.[1];
}
