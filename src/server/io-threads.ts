/** Turns the value of `--io-threads` into running threads, and logs the choice. */
import { availableParallelism } from 'node:os';
import type { PortPolicy } from '../net/port-policy.js';
import { loadDuplicate } from '../net/threads/descriptors.js';
import { IoThreads } from '../net/threads/io-threads.js';
import type { Logger } from '../observe/logger.js';
import type { ServeOptions } from './serve-options.js';

/** The cores that `auto` leaves to the main thread and the log. */
const CORES_RESERVED = 2;
/** A single thread would be as busy as the main thread was. */
const AUTO_THREADS_MIN = 2;
const AUTO_THREADS_MAX = 4;
/** So few connections cannot fill the main thread, and a hand-off would only add latency. */
const AUTO_KEPT_CONNECTIONS = 32;

/** A number of I/O threads was given, and this installation cannot have any. */
export class IoThreadsUnavailable extends Error {
  override readonly name = 'IoThreadsUnavailable';
}

export function autoThreadCount(cores: number): number {
  const free = cores - CORES_RESERVED;
  return free < AUTO_THREADS_MIN ? 0 : Math.min(free, AUTO_THREADS_MAX);
}

/** Null for a node without I/O threads. Rejects with IoThreadsUnavailable. */
export async function openIoThreads(
  wanted: ServeOptions['ioThreads'],
  policy: PortPolicy,
  logger: Logger,
  onFailure: (reason: string) => void,
): Promise<IoThreads | null> {
  const count = wanted === 'auto' ? autoThreadCount(availableParallelism()) : wanted;
  if (count === 0) return null;
  const duplicate = await loadDuplicate();
  if (typeof duplicate === 'string') {
    const problem = `there are no I/O threads here, because ${duplicate}`;
    if (wanted !== 'auto') throw new IoThreadsUnavailable(`${problem}. Use --io-threads 0`);
    logger.info({}, problem);
    return null;
  }
  logger.info({ threads: count }, 'starting the I/O threads');
  const keptMax = wanted === 'auto' ? AUTO_KEPT_CONNECTIONS : 0;
  return new IoThreads({ count, keptMax, duplicate, policy, onFailure });
}
