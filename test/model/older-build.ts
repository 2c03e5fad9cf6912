/**
 * Builds older commits from the history of this clone, to run beside the current code.
 *
 * A build is kept under dist-test/images and uses the packages that are installed now.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Test } from 'tap';
import { filesBelow, projectFile, projectRoot } from '../repo/paths.js';

const { EACH_FILE_ALONE, transpile } = await import(
  pathToFileURL(projectFile('src/tools/compiler.mjs')).href
);

/** The paths in each kind of build. The model needs only the lock machine. */
const PARTS = {
  whole: ['src', 'test/model'],
  model: ['src/limits.ts', 'src/collections', 'src/core/locks', 'test/model'],
};

/** Knows the first feature level only: no change_members, no members in a hello. */
export const OLD_COMMIT = '1effd87e83d24b1ca5871f5a6a362b2780c3d957';

/** The first release of version 0.1.0: feature levels 2 and 3. */
export const VERSION_0_1_COMMIT = '37d15af9ef5a14175ce05637d5fdb9c2a647f92e';

/** A commit that knows feature level 4, but not 5. */
export const LEVEL_4_COMMIT = 'e650fc3edf55e3a906b9254cf484ca44867f4ac9';

/** The last commit without feature level 6. */
export const LEVEL_5_COMMIT = '3388afb9d8f14089e0efcb92de45286c97a0a7cf';

/** The second release of version 0.1.0, and the last commit without feature level 7. */
export const LEVEL_6_COMMIT = 'cf2fba9a48f48ecbd3d642962ef1224f6dbe0d96';

/** The last commit without feature level 8. */
export const LEVEL_7_COMMIT = 'caccd11ca8f96d03789e87e453c131c9b50ac836';

/** The last commit without feature level 9. */
export const LEVEL_8_COMMIT = '012176bed906dc985cd54d6ad9ee856adfa866a4';

/** Version 0.2.0: feature level 9. */
export const LEVEL_9_COMMIT = '1c37c9bbe1ea2551f7180011f860c7a45f147bcb';

/** Version 0.3.0: feature level 10. */
export const LEVEL_10_COMMIT = '2f325566642897f7281c95feec2879be83d55d1b';

/** It has the formats of release 0.4.0, with feature level 11. */
export const LEVEL_11_COMMIT = 'f662a347795342ded7777f034c357d3a8fbf905e';

/** Version 0.4.0: feature level 11. */
export const VERSION_0_4_COMMIT = '54b58bfb4969f143518bd21de6c0dd68c6ccdcd2';

/** Version 0.5.0: feature level 11. */
export const VERSION_0_5_COMMIT = '2d579cda8cdc292cb29fe11588bce9f8077026ca';

/** The first commit with feature level 12. */
export const LEVEL_12_COMMIT = 'b31b206118d9727020c974a67adfddac150f30b0';

/** Version 0.6.0: feature level 12. */
export const VERSION_0_6_COMMIT = '587fc54be27316ccc91dfa028585ab3b811976f2';

/** It has the formats of release 0.7.0, with feature level 13. */
export const LEVEL_13_COMMIT = '90e6b30881a833d7078a47ac268c5dec693f227a';

export const LAST_RELEASE_COMMIT = VERSION_0_6_COMMIT;

/** The feature level of the last release. The current code has this level or a higher one. */
export const LAST_RELEASE_LEVEL = 12;

/** The slice of a tap test that is needed here. */
interface Declarer {
  test(name: string, extra: object, run: (t: Test) => Promise<void>): unknown;
}

/** Declares a test that needs OLD_COMMIT; where the history is cut off, it says so loudly. */
export function testWithOldBuild(t: Declarer, name: string, run: (t: Test) => Promise<void>): void {
  const skip = isInHistory(OLD_COMMIT)
    ? false
    : `NOT TESTED: this clone has no commit ${OLD_COMMIT}; git fetch --unshallow brings it`;
  if (skip !== false) console.error(`${name}: ${skip}`);
  t.test(name, { skip }, run);
}

/** True when the history of this clone reaches back to `commit`. */
function isInHistory(commit: string): boolean {
  try {
    execFileSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: projectRoot });
    return true;
  } catch {
    return false;
  }
}

/** The text of a file in an older commit. */
export function fileAt(commit: string, file: string): string {
  return execFileSync('git', ['show', `${commit}:${file}`], { cwd: projectRoot, encoding: 'utf8' });
}

function compileDirectory(top: string, to: string): void {
  const sources = projectFile(top);
  const files = filesBelow(top).map((file) => path.relative(top, file));
  const modules = files.filter((file) => file.endsWith('.ts'));
  cpSync(sources, to, { recursive: true, filter: (file) => !file.endsWith('.ts') });
  const options = { ...EACH_FILE_ALONE, useDefineForClassFields: true };
  for (const [file, code] of transpile(sources, modules, options)) {
    writeFileSync(path.join(to, file), code);
  }
}

/** Builds `commit`, unless that is done. Returns the directory of its outputs. */
export function buildOldCommit(kind: keyof typeof PARTS = 'whole', commit = OLD_COMMIT): string {
  const directory = projectFile(`dist-test/images/${kind}-${commit}`);
  if (existsSync(directory)) return directory;
  const draft = `dist-test/images/draft-${process.pid}`;
  const sources = path.join(draft, 'sources');
  mkdirSync(projectFile(sources), { recursive: true });
  const limits = { cwd: projectRoot, maxBuffer: 256 << 20 };
  const archive = execFileSync('git', ['archive', '--format=tar', commit, ...PARTS[kind]], limits);
  execFileSync('tar', ['-x', '-C', projectFile(sources)], { input: archive });
  const outputs = projectFile(path.join(draft, 'outputs'));
  compileDirectory(sources, outputs);
  cpSync(projectFile('package.json'), path.join(outputs, 'package.json'));
  try {
    renameSync(outputs, directory);
  } catch (error) {
    // Another test may have been faster: then its directory stays.
    if (!existsSync(directory)) throw error;
  }
  rmSync(projectFile(draft), { recursive: true, force: true });
  return directory;
}
