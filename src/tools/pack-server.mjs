/** Packs dist/ and its dependencies as a server archive for this machine's architecture. */

import fs from 'node:fs';
import path from 'node:path';
import * as packages from './packages.mjs';
import { readJson } from './project.mjs';

/** The module ABI of Node 20, the oldest supported version. */
const ABI_MIN = 115;

/** @param {string} file Whether a supported Node with glibc on this architecture may load it. */
function isLoadable(file) {
  if (/\.(bare|c|cpp|h)$/.test(file)) return false;
  if (!file.endsWith('.node') || file.includes('/build/Release/')) return true;
  // uWebSockets.js has a binary for each ABI, and unused copies in its dist/.
  const abi = Number(/_(\d+)\.node$/.exec(file)?.[1] ?? ABI_MIN);
  if (abi < ABI_MIN || /musl|uWebSockets\.js\/dist\//.test(file)) return false;
  return new RegExp(`linux[-_]${process.arch}[-_/]`).test(file);
}

/**
 * @param {string} output the directory that receives the archive
 * @returns {string} the archive's file name
 */
export function packServer(output) {
  const name = `holdfast-server-${readJson('package.json').version}-linux-${process.arch}`;
  const directory = path.join(packages.temporaryDirectory(), name);
  packages.copyProduct(directory);
  packages.copyDependencies(directory, packages.RUNTIME, isLoadable);
  fs.mkdirSync(path.join(directory, 'bin'));
  fs.symlinkSync('../dist/cli/main.js', path.join(directory, 'bin/holdfast'));
  return packages.writeArchive(directory, output);
}
