/**
 * Gives a Node that was built without a startup snapshot one of its own.
 *
 * Node's official builds contain a snapshot with the compiled code of the built-in modules.
 * conda-forge's build compiles them in every process, and the gate starts thousands. The snapshot
 * here is that of an empty script, so it contains no code of the project.
 */

import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

/** The directory of the snapshot, if one is in use. */
let directory;

/** Builds the snapshot, unless this Node has one. It is deleted when this process exits. */
export function buildStartupSnapshot() {
  if (process.config.variables.node_use_node_snapshot !== false) return;
  directory = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-startup-'));
  process.once('exit', () => fs.rmSync(directory, { recursive: true, force: true }));
  fs.writeFileSync(path.join(directory, 'empty.cjs'), '');
  const words = ['--snapshot-blob=node.blob', '--build-snapshot', 'empty.cjs'];
  execFileSync(process.execPath, words, { cwd: directory });
  // Some tests start Node as another user.
  fs.chmodSync(directory, 0o755);
  fs.chmodSync(path.join(directory, 'node.blob'), 0o644);
}

/** The environment with the snapshot, unless the job runs another Node, which would refuse it. */
export function withStartupSnapshot({ needs }, env) {
  if (directory === undefined || needs.some((need) => /^node\d+$/.test(need))) return env;
  const flag = `--snapshot-blob=${JSON.stringify(path.join(directory, 'node.blob'))}`;
  return {
    ...env,
    NODE_OPTIONS: `${env.NODE_OPTIONS ?? ''} ${flag}`.trim(),
    // V8 rejects code that was cached with another snapshot, or without one.
    ...(env.NODE_COMPILE_CACHE && { NODE_COMPILE_CACHE: path.join(directory, 'compile-cache') }),
  };
}
