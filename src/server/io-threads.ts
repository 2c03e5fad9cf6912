/** Turns the value of `--io-threads` into running threads, and logs the choice. */
import { availableParallelism } from 'node:os';
import type { PortPolicy } from '../net/port-policy.js';
import { loadDuplicate } from '../net/threads/descriptors.js';
import { IoThreads, type IoThreadsOptions } from '../net/threads/io-threads.js';
import type { Logger } from '../observe/logger.js';
import type { ServeOptions } from './serve-options.js';

/** The cores that `auto` leaves to the main thread and the log. */
const CORES_RESERVED = 2;
/** A single thread would be as busy as the main thread was. */
const AUTO_THREADS_MIN = 2;
const AUTO_THREADS_MAX = 4;
/** So few connections cannot fill the main thread, and a hand-off would only add latency. */
const AUTO_KEPT_CONNECTIONS = 32;
/**
 * Without free cores a thread only protects the heartbeats, so more connections stay. Reading or
 * closing one with TLS takes up to 0.1 ms, so a round with all of them is shorter than a heartbeat.
 */
const TLS_KEPT_CONNECTIONS = 256;

/** A number of I/O threads was given, and this installation cannot have any. */
export class IoThreadsUnavailable extends Error {
  override readonly name = 'IoThreadsUnavailable';
}

export function autoThreadCount(cores: number): number {
  const free = cores - CORES_RESERVED;
  return free < AUTO_THREADS_MIN ? 0 : Math.min(free, AUTO_THREADS_MAX);
}

/**
 * With `auto`, a node with TLS has a thread on any machine, which bounds the TLS sockets in one
 * round of the main thread's event loop. Node.js completes a TLS write only at the end of a round,
 * and holds later writes back until then. So while the main thread reads or closes thousands of
 * sockets, each peer gets one heartbeat at most, and the followers elect another leader.
 */
function planThreads(
  wanted: ServeOptions['ioThreads'],
  cores: number,
  hasTls: boolean,
): Pick<IoThreadsOptions, 'count' | 'keptMax'> {
  if (wanted !== 'auto') return { count: wanted, keptMax: 0 };
  const count = autoThreadCount(cores);
  if (count === 0 && hasTls) return { count: 1, keptMax: TLS_KEPT_CONNECTIONS };
  return { count, keptMax: AUTO_KEPT_CONNECTIONS };
}

/** Null for a node without I/O threads. Rejects with IoThreadsUnavailable. */
export async function openIoThreads(
  wanted: ServeOptions['ioThreads'],
  policy: PortPolicy,
  logger: Logger,
  onFailure: (reason: string) => void,
  cores: number = availableParallelism(),
): Promise<IoThreads | null> {
  const { count, keptMax } = planThreads(wanted, cores, policy.certificate !== null);
  if (count === 0) return null;
  const duplicate = await loadDuplicate();
  if (typeof duplicate === 'string') {
    const problem = `there are no I/O threads here, because ${duplicate}`;
    if (wanted !== 'auto') throw new IoThreadsUnavailable(`${problem}. Use --io-threads 0`);
    logger.info({}, problem);
    return null;
  }
  logger.info({ threads: count }, 'starting the I/O threads');
  return new IoThreads({ count, keptMax, duplicate, policy, onFailure });
}
