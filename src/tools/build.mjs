/**
 * Builds dist/ from src/ and deletes outputs whose source is gone.
 *
 * dist/.built holds a digest of the sources, from which `npm start` decides whether to rebuild. A
 * build with type errors writes the code but not the digest.
 */

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { installMissing, listFiles, root } from './project.mjs';

const stampFile = path.join(root, 'dist/.built');
const commandLine = path.join(root, 'dist/cli/main.js');
const settings = ['package.json', 'tsconfig.json', 'tsconfig.build.json'];
const assets = new Set(['.html', '.css', '.svg', '.json', '.sql', '.lua']);

function isAsset(file) {
  return assets.has(path.extname(file)) && !file.endsWith('tsconfig.json');
}

/** The clients for other languages are no part of dist/. */
function listSources() {
  return listFiles(['src']).filter((file) => file.split(path.sep)[1] !== 'clients');
}

function digestOfSources() {
  const hash = createHash('sha256');
  for (const file of [...settings, ...listSources()]) {
    hash
      .update(`${file}\0`)
      .update(fs.readFileSync(path.join(root, file)))
      .update('\0');
  }
  return hash.digest('hex');
}

function deleteOrphans() {
  const sources = new Set(listSources());
  for (const file of listFiles(['dist'])) {
    if (file.startsWith('dist/cjs/')) continue; // written anew by each build
    const stem = path
      .join('src', path.relative('dist', file))
      .replace(/(\.d\.ts|\.js)(\.map)?$/, '');
    if (sources.has(`${stem}.ts`) || sources.has(stem)) continue;
    fs.rmSync(path.join(root, file), { force: true });
  }
}

/** Whether dist/ was built from the sources as they are now. */
export function isBuilt() {
  if (!fs.existsSync(stampFile) || !fs.existsSync(commandLine)) return false;
  return fs.readFileSync(stampFile, 'utf8') === digestOfSources();
}

/** Builds dist/, with the compiler's output on `outputFd`. Returns whether the build succeeded. */
export function build(outputFd) {
  fs.rmSync(stampFile, { force: true });
  const digest = digestOfSources();
  const compiled = spawnSync(process.execPath, ['src/tools/emit.mjs'], {
    cwd: root,
    stdio: ['ignore', outputFd, outputFd],
  });
  deleteOrphans();
  for (const file of listSources().filter(isAsset)) {
    const target = path.join(root, 'dist', path.relative('src', file));
    fs.mkdirSync(path.dirname(target), { recursive: true });
    fs.copyFileSync(path.join(root, file), target);
  }
  // npm links `bin` without making it executable when the package is the clone itself.
  if (fs.existsSync(commandLine)) fs.chmodSync(commandLine, 0o755);
  if (compiled.status !== 0) return false;
  fs.writeFileSync(stampFile, digest);
  return true;
}

/**
 * Builds dist/ unless it is current. The compiler's errors go to standard error.
 *
 * @returns {boolean} whether dist/ is complete
 */
export function buildIfStale() {
  if (isBuilt()) return true;
  console.error('holdfast: building dist, which is silent and can take minutes');
  return build(2);
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  installMissing();
  if (!build(1)) process.exit(1);
}
