/**
 * A kernel lock on a file: an open file description lock on Linux, flock on macOS.
 *
 * The kernel keeps it with the file's inode, so it holds across PID, network and mount namespaces,
 * and it ends with the process however that ends. The file must never be replaced or deleted.
 */
import fs from 'node:fs';
import { createRequire } from 'node:module';

/** Why there can be no kernel lock on this platform. */
export class NoKernelLocks extends Error {}

interface Addon {
  tryLock(descriptor: number, options: { shared: boolean }): boolean;
}

/** The package stays below 1.6.0, whose binary crashes Node 20 when it is loaded. */
function loadAddon(): Addon {
  try {
    return createRequire(import.meta.url)('fs-native-extensions') as Addon;
  } catch (error) {
    const [reason] = String(error).split('\n');
    throw new NoKernelLocks(`fs-native-extensions does not load: ${reason}`);
  }
}

/** Why this platform has no kernel locks; '' if it has them. */
export function missingKernelLocks(): string {
  try {
    loadAddon();
    return '';
  } catch (error) {
    return (error as NoKernelLocks).message;
  }
}

/**
 * Opens `file` and locks it without waiting. Returns the descriptor, which holds the lock until it
 * is closed, or null when another descriptor has a conflicting lock.
 *
 * @param mode `exclusive` creates the file; `shared` only reads it.
 */
export function tryKernelLock(file: string, mode: 'exclusive' | 'shared'): number | null {
  const addon = loadAddon();
  const descriptor = fs.openSync(file, mode === 'exclusive' ? 'a' : 'r');
  let isLocked = false;
  try {
    isLocked = addon.tryLock(descriptor, { shared: mode === 'shared' });
    return isLocked ? descriptor : null;
  } finally {
    if (!isLocked) fs.closeSync(descriptor);
  }
}
