/**
 * Duplicates a socket's file descriptor, so that another thread can open the same connection.
 *
 * Node cannot move a socket to a worker and has no dup(), so this calls the C library.
 */
import type { Socket } from 'node:net';
import { loadCLibrary } from '../c-library.js';

/** Linux's number for it. A child process must not inherit a client's connection. */
const F_DUPFD_CLOEXEC = 1_030;
/** libuv never closes the descriptors of the standard streams. */
const DESCRIPTOR_MIN = 3;

/** Returns a new descriptor, or -1 if the process has none left. */
export type Duplicate = (socket: Socket) => number;

/** Resolves with the function, or with the reason why this installation has none. */
export async function loadDuplicate(): Promise<Duplicate | string> {
  if (process.platform !== 'linux') return 'they need Linux';
  const library = await loadCLibrary();
  if (typeof library === 'string') return library;
  const fcntl = library.func('int fcntl(int, int, ...)');
  return (socket) => {
    const { _handle: handle } = socket as { _handle?: { fd?: number } };
    return fcntl(handle?.fd ?? -1, F_DUPFD_CLOEXEC, 'int', DESCRIPTOR_MIN);
  };
}
