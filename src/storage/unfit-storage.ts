/**
 * Recognizes storage on which a node could lose acknowledged entries, or share its directory with a
 * second node. Only a node's start checks it, so that such a directory can still be verified,
 * repaired and recovered.
 */
import fs from 'node:fs';
import path from 'node:path';
import { missingKernelLocks } from './log/kernel-lock.js';
import { LogError, LogErrorCode } from './log/log-error.js';
import { firstMissing } from './ownership.js';

const IN_MEMORY = 'which loses its files at a reboot';
const ON_NETWORK = 'on which neither the log nor the lock on the directory is reliable';

/** By the `type` of statfs(2) on Linux. */
const UNFIT_TYPES: ReadonlyMap<number, string> = new Map([
  [0x0102_1994, `tmpfs, ${IN_MEMORY}`],
  [0x8584_58f6, `ramfs, ${IN_MEMORY}`],
  [0x6969, `NFS, ${ON_NETWORK}`],
  [0x517b, `SMB, ${ON_NETWORK}`],
  [0xff53_4d42, `SMB, ${ON_NETWORK}`],
  [0xfe53_4d42, `SMB, ${ON_NETWORK}`],
]);
/** Each may be a mount or a link of its own. A node can do without `history`. */
const DURABLE_PARTS = ['', 'state', 'log', 'snapshots'];

/** The type of the file system that has `location`, or would have it; 0 if it is out of reach. */
function typeAt(location: string): number {
  const existing = fs.existsSync(location) ? location : path.dirname(firstMissing(location));
  try {
    // Some platforms report the type as a signed number.
    return Number(BigInt.asUintN(32, fs.statfsSync(existing, { bigint: true }).type));
  } catch {
    // Opening the log fails for the same reason, and says what to do.
    return 0;
  }
}

/** Says which part of the directory is on an unfit file system; '' if none is known to be. */
export function unfitFileSystem(dataDirectory: string): string {
  if (process.platform !== 'linux') return '';
  for (const part of DURABLE_PARTS) {
    const location = path.join(dataDirectory, part);
    const unfit = UNFIT_TYPES.get(typeAt(location));
    if (unfit !== undefined) return `${location} is on ${unfit}`;
  }
  return '';
}

function refuse(fault: string, remedy: string): never {
  const override = 'To accept the risk, set HOLDFAST_UNSAFE_STORAGE=true or pass --unsafe-storage.';
  throw new LogError(LogErrorCode.DirectoryUnusable, `${fault}. ${remedy}. ${override}`);
}

/** Changes nothing on disk. Throws LogError FOLDER_UNUSABLE. */
export function demandFitStorage(dataDirectory: string): void {
  const unfit = unfitFileSystem(dataDirectory);
  if (unfit !== '') refuse(unfit, 'Put the data directory on a local disk or a block volume');
  const missing = missingKernelLocks();
  if (missing === '') return;
  refuse(
    `Another container could open ${dataDirectory} too, as there is no kernel lock (${missing})`,
    'Run the node on a system with glibc, such as Debian',
  );
}
