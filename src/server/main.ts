/**
 * Runs a node as a process: signals, start and stop logging, and the shutdown deadline. A fault
 * ends the process with SIGKILL, because process.exit would wait for a log thread that may be
 * blocked in the kernel.
 */

import { writeSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { hexOf } from '../collections/bytes.js';
import { EngineUnavailable } from '../gateway/http/engines/choose-engine.js';
import { BadCertificate } from '../net/tls/pem.js';
import { createLogger, type Logger } from '../observe/logger.js';
import { NameRedaction } from '../observe/name-redaction.js';
import { deniedFileIn } from '../storage/denied-file.js';
import { LogError, LogErrorCode } from '../storage/log/log-error.js';
import { killProcess } from '../storage/log/watchdog.js';
import { hideNewFiles, hideOlderFiles } from '../storage/private-files.js';
import { unfitFileSystem } from '../storage/unfit-storage.js';
import { formatEndpoint } from '../wire/client/transport.js';
import { tuneAllocator } from './allocator.js';
import { BootstrapRefused } from './bootstrap/bootstrap.js';
import { IoThreadsUnavailable } from './io-threads.js';
import { checkListeners } from './listener-check.js';
import { TooFewFiles } from './open-files.js';
import { SecurityRefused } from './security/security-record.js';
import { optionWarnings, type ServeOptions } from './serve-options.js';
import { type NodeEvents, type RunningNode, startNode } from './start-node.js';

/** The process is killed if a graceful shutdown takes longer. */
export const SHUTDOWN_MS_MAX = 8_000;

/** Why serve returned; the CLI maps it to an exit code. */
export type ServeEnd = 'stopped' | 'refused' | 'disk' | 'fault';

/**
 * With a small, stable heap V8 allows only 8 MiB of growth and counts passing buffers against it,
 * which would cause a full collection every second or two.
 */
const HEAP_GROWTH_FLAG = '--heap-growing-percent=200';
/** Twice V8's default budget, because an operation runs through many small functions. */
const INLINING_FLAG = '--max-inlined-bytecode-size-cumulative=1800';
/**
 * After a burst, V8 would allocate the objects of later requests in the old generation, where they
 * stay until a full collection. A node's lasting state is in typed arrays, and gains nothing by it.
 */
const PRETENURING_FLAG = '--no-allocation-site-pretenuring';
/**
 * Applies to threads started later, which are the workers. They then compile at their own low
 * priority instead of on V8's helper threads, which compete with the serving threads.
 */
const OWN_THREAD_FLAG = '--no-concurrent-recompilation';

const REMOVED = 'the other members have removed this node: it can be deleted, with its folder';
const STOP_SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const;

/** Errors whose message says what an operator must do. */
const REFUSALS = [
  BootstrapRefused,
  EngineUnavailable,
  IoThreadsUnavailable,
  BadCertificate,
  SecurityRefused,
  TooFewFiles,
];
/** Errors of listen() that an operator can fix. */
const ADDRESS_ERRORS = new Set(['EADDRINUSE', 'EADDRNOTAVAIL', 'EACCES', 'ENOTFOUND']);
/** Errors of openLog that say the disk's contents are damaged. */
const DISK_ERRORS = new Set(['STATE_CORRUPT', 'LOG_CORRUPT', 'KEYS_DAMAGED']);
/** Other errors of openLog that a file's permissions can cause. */
const FILE_ERRORS = new Set(['THREAD_FAILED', 'FOLDER_UNUSABLE']);

/** Records the first reason to stop: a signal, the end of standard input, a removal or a fault. */
class StopRequest {
  private readonly controller = new AbortController();
  readonly signal = this.controller.signal;
  reason = '';
  end: ServeEnd = 'stopped';
  private readonly onStdinEnd = (): void => this.stop('standard input ended');

  constructor(private readonly isStdinWatched: boolean) {
    for (const signal of STOP_SIGNALS) process.on(signal, () => this.stop(signal));
    if (!isStdinWatched) return;
    process.stdin.on('end', this.onStdinEnd).on('error', this.onStdinEnd);
    process.stdin.resume();
  }

  stop(reason: string, end: ServeEnd = 'stopped'): void {
    if (this.signal.aborted) return;
    this.reason = reason;
    this.end = end;
    this.controller.abort(new Error(`stop requested: ${reason}`));
  }

  get stopped(): Promise<void> {
    if (this.signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      this.signal.addEventListener('abort', () => resolve(), { once: true });
    });
  }

  close(): void {
    if (this.isStdinWatched) process.stdin.destroy();
  }
}

/**
 * Serves until a signal, the end of standard input (when asked for) or a failure.
 *
 * @param warnings about the configuration, to be logged
 * @returns why it ended. A fault or a failed log does not return: the process is gone.
 */
export async function serve(
  options: ServeOptions,
  warnings: readonly string[] = [],
): Promise<ServeEnd> {
  setFlagsFromString(HEAP_GROWTH_FLAG);
  setFlagsFromString(INLINING_FLAG);
  setFlagsFromString(PRETENURING_FLAG);
  hideNewFiles();
  const names = options.redactsNames ? new NameRedaction() : null;
  const logger = createLogger(options.logLevel, logFields(options), undefined, names);
  process.on('uncaughtException', (error) => endByFault(logger, error));
  process.on('unhandledRejection', (error) => endByFault(logger, error));
  for (const warning of [...warnings, ...optionWarnings(options)]) logger.warn({}, warning);
  checkListeners(options, (warning) => logger.warn({}, warning));
  const stopRequest = new StopRequest(options.untilStdinEnds);
  const stopTrimming = await tuneAllocator(logger);
  let node: RunningNode;
  const events: NodeEvents = {
    onRemoved: () => stopRequest.stop(REMOVED, 'refused'),
    onRefused: (reason) => stopRequest.stop(reason, 'refused'),
    // An I/O thread has no replicated state, so the node can still hand leadership over.
    onThreadFailure: (reason) => stopRequest.stop(`an I/O thread has failed: ${reason}`, 'fault'),
  };
  try {
    node = await startNode(options, logger, stopRequest.signal, events, names);
  } catch (error) {
    stopRequest.close();
    await stopTrimming();
    return explainStart(blameDeniedFile(error, options.dataDirectory), logger, stopRequest);
  }
  const exposure = hideOlderFiles(options.dataDirectory);
  if (exposure !== '') logger.warn({ data: options.dataDirectory }, exposure);
  logger.info(servingFields(options, node), 'serving');
  setFlagsFromString(OWN_THREAD_FLAG);
  await stopRequest.stopped;
  if (stopRequest.end !== 'stopped') logger.fatal({}, stopRequest.reason);
  else logger.info({ reason: stopRequest.reason }, 'stopping');
  const deadline = setTimeout(() => {
    logger.error({ afterMs: SHUTDOWN_MS_MAX }, 'stopping took too long; killing the process');
    killProcess();
  }, SHUTDOWN_MS_MAX);
  await node.close();
  await stopTrimming();
  clearTimeout(deadline);
  stopRequest.close();
  logger.info({}, 'stopped');
  return stopRequest.end;
}

function logFields(options: ServeOptions): Record<string, unknown> {
  const fields: Record<string, unknown> = { node: options.nodeId, pid: process.pid };
  if (options.zone !== '') fields['zone'] = options.zone;
  return fields;
}

function servingFields(options: ServeOptions, node: RunningNode): Record<string, unknown> {
  return {
    cluster: hexOf(node.clusterId),
    client: formatEndpoint(options.client),
    ...(options.http === null ? {} : { http: formatEndpoint(options.http) }),
    peer: formatEndpoint(options.peer),
    data: options.dataDirectory,
    durable: unfitFileSystem(options.dataDirectory) === '',
  };
}

/** LMDB names no file when it is denied one, and an unreadable file looks like damage. */
function blameDeniedFile(error: unknown, dataDirectory: string): unknown {
  const { code = '', path } = Object(error) as NodeJS.ErrnoException;
  const isOfFile = path !== undefined || FILE_ERRORS.has(code) || DISK_ERRORS.has(code);
  const denied = isOfFile ? deniedFileIn(dataDirectory) : '';
  return denied === '' ? error : new LogError(LogErrorCode.DirectoryUnusable, denied);
}

/** Logs why the node did not start. Rethrows unexpected errors. */
function explainStart(error: unknown, logger: Logger, stopRequest: StopRequest): ServeEnd {
  if (stopRequest.signal.aborted) {
    if (stopRequest.end !== 'stopped') logger.fatal({}, stopRequest.reason);
    else logger.info({ reason: stopRequest.reason }, 'stopped before serving');
    return stopRequest.end;
  }
  if (REFUSALS.some((kind) => error instanceof kind)) {
    logger.fatal({}, (error as Error).message);
    return 'refused';
  }
  if (error instanceof LogError) {
    logger.fatal({ code: error.code }, error.message);
    return DISK_ERRORS.has(error.code) ? 'disk' : 'refused';
  }
  const code = (error as NodeJS.ErrnoException).code ?? '';
  if (!ADDRESS_ERRORS.has(code)) throw error;
  logger.fatal({ code }, `cannot listen: ${(error as Error).message}`);
  return 'refused';
}

function endByFault(logger: Logger, error: unknown): void {
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  try {
    logger.fatal({}, `a fault ends this node: ${text}`);
    writeSync(2, `holdfast: a fault ends this node: ${text}\n`);
  } finally {
    killProcess();
  }
}
