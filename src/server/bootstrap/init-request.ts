/**
 * The file through which `holdfast init` asks a waiting node to create the cluster. Being able to
 * write the data directory is the authorisation, and a wiped directory holds no request. The node
 * writes into the file what it still waits for.
 */
import fs from 'node:fs';
import path from 'node:path';
import { ifThere } from '../../storage/if-exists.js';
import { writeForNode } from '../security/recovery-token.js';

function fileOf(dataDirectory: string): string {
  return path.join(dataDirectory, 'init-request');
}

export function writeInitRequest(dataDirectory: string): void {
  writeForNode(fileOf(dataDirectory), '');
}

export function isInitRequested(dataDirectory: string): boolean {
  return fs.existsSync(fileOf(dataDirectory));
}

export function removeInitRequest(dataDirectory: string): void {
  fs.rmSync(fileOf(dataDirectory), { force: true });
}

/** Never creates the file, which would bring back a request that was withdrawn. */
export function answerInitRequest(dataDirectory: string, text: string): void {
  try {
    const handle = fs.openSync(fileOf(dataDirectory), 'r+');
    try {
      fs.ftruncateSync(handle, fs.writeSync(handle, `${text}\n`));
    } finally {
      fs.closeSync(handle);
    }
  } catch {
    // Usually there is no request. The node's log has the text in any case.
  }
}

/** What the node waits for; '' if it has not answered. */
export function readInitAnswer(dataDirectory: string): string {
  const text = ifThere(() => fs.readFileSync(fileOf(dataDirectory), 'utf8'), '');
  return text.slice(0, Math.max(0, text.indexOf('\n')));
}
