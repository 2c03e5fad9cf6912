/**
 * Starts a node: opens the HTTP port for probes, the log and the peer port, bootstraps over that
 * port, restores the newest snapshot, and only then serves clients.
 */

import { hexOf } from '../collections/bytes.js';
import type { Logger } from '../observe/logger.js';
import type { NameRedaction } from '../observe/name-redaction.js';
import { readMasterKeys } from '../storage/encryption/key-source.js';
import { type OpenedLogPort, openLog } from '../storage/log/log.js';
import { demandFitStorage } from '../storage/unfit-storage.js';
import type { BootstrapRecord } from '../wire/disk/bootstrap-record.js';
import { BootstrapRefused, warnOfSettings } from './bootstrap/bootstrap.js';
import { answerInitRequest, removeInitRequest } from './bootstrap/init-request.js';
import { misplacedDataIn } from './bootstrap/misplaced-data.js';
import { type CurrentMembers, openPeerPort } from './bootstrap/peer-port.js';
import {
  checkStandaloneDirectory,
  checkStandaloneMembers,
  markStandaloneDirectory,
} from './bootstrap/standalone.js';
import { joinNotice } from './bootstrap/waiting.js';
import { CleanupStack } from './cleanup-stack.js';
import { refuseNewerDirectory } from './disk/directory-level.js';
import { openRedactionKey } from './disk/redaction-key.js';
import { restoreStartInSlices } from './disk/start-state.js';
import { drawSeeds } from './entropy.js';
import { openHttpEngine } from './http-engine.js';
import { openIoThreads } from './io-threads.js';
import { Node } from './node.js';
import { openFileBudget } from './open-files.js';
import { demandNotReplaced, Replacement } from './replaced.js';
import { TransportSecurity } from './security/transport-security.js';
import type { ServeOptions } from './serve-options.js';
import { ServiceNotifier, systemdNotify } from './service-notifier.js';
import { StartupPort } from './startup-port.js';
import type { SpanExport } from './tracing/span-export.js';
import { readVersion } from './version.js';

export interface RunningNode {
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  /** Transfers leadership, ends connections and closes the log. Idempotent. */
  close(): Promise<void>;
}

/** The reasons for which a node asks to be stopped. */
export interface NodeEvents {
  onRemoved(): void;
  onRefused(reason: string): void;
  onThreadFailure(reason: string): void;
}

/**
 * Starts a node and resolves when it serves clients. Rejects with LogError, BootstrapRefused,
 * BadCertificate, SecurityRefused, EngineUnavailable, IoThreadsUnavailable, TooFewFiles, a listen
 * error or the reason of `stop`, after closing what it had opened.
 */
export async function startNode(
  options: ServeOptions,
  logger: Logger,
  stop: AbortSignal,
  { onRemoved, onRefused, onThreadFailure }: NodeEvents,
  names: NameRedaction | null,
): Promise<RunningNode> {
  const cleanup = new CleanupStack();
  try {
    demandNotReplaced(options);
    const files = openFileBudget(logger);
    const security = await TransportSecurity.open(options, logger, files.places);
    cleanup.add(() => security.close());
    const misplaced = misplacedDataIn(options.dataDirectory);
    if (misplaced !== '') throw new BootstrapRefused(misplaced);
    checkStandaloneDirectory(options);
    if (!options.allowsUnsafeStorage) demandFitStorage(options.dataDirectory);
    const threads = await openIoThreads(options.ioThreads, security, logger, onThreadFailure);
    cleanup.add(() => threads?.close());
    const chosen = openHttpEngine(options, security, logger, threads, files.limit);
    const probes = chosen && options.http && new StartupPort(chosen, options.http, options);
    cleanup.add(() => probes?.close());
    // If the port is taken because this node runs already, the log's lock says so more clearly.
    await probes?.listen().catch(() => undefined);
    const opened = await openNodeLog(options, logger);
    cleanup.add(() => opened.log.close());
    await probes?.listen();
    refuseNewerDirectory(options.dataDirectory, opened.state);
    security.recordStart();
    if (names !== null) names.key = await openRedactionKey(options.dataDirectory);
    const current: CurrentMembers = { read: null };
    const notify = systemdNotify(logger);
    const notifier = notify && new ServiceNotifier(notify);
    const notice = joinNotice(options);
    const onWaiting = (text: string): void => {
      notice(text);
      // Anybody may read the reason, and the text of a joining node has its disk id.
      const reason = options.joins ? 'waiting to be added to the cluster' : text;
      probes?.setReason(reason);
      notifier?.onWaiting(reason);
      answerInitRequest(options.dataDirectory, text);
    };
    const port = { opened, current, security, logger, stop, onWaiting };
    const { bootstrap, server } = await openPeerPort(options, port);
    cleanup.add(() => server.close());
    const record = await bootstrap.run();
    removeInitRequest(options.dataDirectory);
    probes?.setReason('the node is loading its state');
    stop.throwIfAborted();
    warnOfSettings(options.settings, record, logger);
    const { dataDirectory } = options;
    const { firstIndex } = opened.state;
    const from = { dataDirectory, snapshot: opened.snapshot, firstIndex, hashSeeds: drawSeeds() };
    const start = await restoreStartInSlices({ ...from, keys: opened.encryption?.keys }, logger);
    const spans = await openSpans(options, record, logger);
    if (spans !== null) cleanup.add(() => spans.close());
    const engine = probes?.engine ?? null;
    const made = { opened, record, server, start, spans, engine, security, logger, onRemoved };
    await threads?.started();
    threads?.supervise();
    const replacement = new Replacement(options, onRefused);
    const node = new Node(options, { ...made, threads, files, replacement, onRefused });
    current.read = () => node.currentRecord(record);
    cleanup.add(() => node.close());
    checkStandaloneMembers(options, node.memberIds);
    await node.open();
    notifier?.follow(() => node.readiness);
    cleanup.add(() => notifier?.close());
    return { clusterId: record.clusterId, close: () => cleanup.close() };
  } catch (error) {
    await cleanup.close();
    throw error;
  }
}

async function openNodeLog(options: ServeOptions, logger: Logger): Promise<OpenedLogPort> {
  const masterKeys = await readMasterKeys(options.keySources);
  for (const problem of masterKeys?.problems ?? []) logger.warn({}, problem);
  // This is the last log line if a damaged file makes LMDB abort the process.
  logger.info({ data: options.dataDirectory }, 'opening the log');
  markStandaloneDirectory(options);
  return openLog({
    directory: options.dataDirectory,
    nodeId: options.nodeId,
    masterKeys,
    onFatal: (reason) => logger.fatal({ reason }, 'the log has failed; this node ends'),
    onWarning: (text) => logger.warn({}, text),
    onNote: (text) => logger.info({}, text),
  });
}

/** Null without a collector; the OpenTelemetry SDK is then not loaded. */
async function openSpans(
  { spansUrl: url, spansRatio: ratio, nodeId }: ServeOptions,
  { clusterId }: BootstrapRecord,
  logger: Logger,
): Promise<SpanExport | null> {
  if (url === null) return null;
  const { SpanExport: Export } = await import('./tracing/span-export.js');
  const version = readVersion();
  return new Export({ url, ratio, nodeId, clusterId: hexOf(clusterId), version, logger });
}
