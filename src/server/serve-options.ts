/** The options that a node is started with. The flags of `holdfast serve` produce them. */

import { MIB } from '../collections/units.js';
import type { RaftTimers } from '../core/raft/state.js';
import { HTTP_CONNECTIONS_MAX } from '../gateway/limits.js';
import { isLoopback } from '../net/dial.js';
import type { TlsParts } from '../net/tls/node-certificate.js';
import type { LogLevel } from '../observe/log-level.js';
import type { CompactionPolicy } from '../replica/base/options.js';
import type { Settings } from '../schema/settings.js';
import type { KeySources } from '../storage/encryption/key-source.js';
import { type Endpoint, formatEndpoint } from '../wire/client/transport.js';
import { memoryAvailable } from './memory.js';

/** One member of the cluster as the command line names it. */
export interface MemberAddress {
  readonly nodeId: number;
  readonly peer: Endpoint;
  readonly client: Endpoint;
}

export interface NodeAddresses {
  /** 1 … NODE_ID_MAX, and among `members`. */
  readonly nodeId: number;
  /** Where this node listens. */
  readonly client: Endpoint;
  readonly peer: Endpoint;
  /** HTTP and WebSocket port; null: none. */
  readonly http: Endpoint | null;
  /** This node and every member; one that joins names some of them. By ascending node id. */
  readonly members: readonly MemberAddress[];
  /** True if no peers were named, so that the node is a cluster by itself. */
  readonly isStandalone: boolean;
}

/** No port accepts more connections than this in all. */
export const CONNECTIONS_PER_ADDRESS_MAX: number = HTTP_CONNECTIONS_MAX;

export interface ServeOptions extends NodeAddresses {
  /** The data directory; created if missing. */
  readonly dataDirectory: string;
  /** The threads that read and write client sockets; with 0 the main thread does. */
  readonly ioThreads: 'auto' | number;
  readonly httpEngine: 'auto' | 'uws' | 'node';
  /** `NAME` or `NAME:PORT`: allowed in Host and Origin, beside addresses and localhost. */
  readonly httpNames: readonly string[];
  /** A path such as `/holdfast` below which everything is served too; '' for none. */
  readonly httpPrefix: string;
  /** Absent for a node without TLS. */
  readonly tlsFiles?: TlsParts<string> | undefined;
  /** True if this node never speaks plain text, whatever the cluster's setting is. */
  readonly isTlsForced?: boolean;
  /** True if this node admits no caller while authentication is off. */
  readonly isAuthRequired?: boolean;
  /**
   * Whether `isTlsForced` and `isAuthRequired` are set only because a listener is beyond loopback.
   * The node may then have served without them before.
   */
  readonly implied?: { readonly isTlsForced: boolean; readonly isAuthRequired: boolean };
  /** True if the node starts on storage that may lose data, or let a second node in. */
  readonly allowsUnsafeStorage?: boolean;
  /** Absent: no bound for one source address. */
  readonly connectionsPerAddress?: number | undefined;
  /** True when the dashboard of this node may free a lock by force. */
  readonly dashboardAdmin: boolean;
  /** True if this node bootstraps the cluster when no member has. */
  readonly bootstrap: boolean;
  /** True if this node waits until a running cluster has added it. */
  readonly joins: boolean;
  /** A label for the failure domain, '' when none. */
  readonly zone: string;
  /** Settings that override the defaults in the bootstrap record. */
  readonly settings: Partial<Settings>;
  readonly logLevel: LogLevel;
  readonly timers: RaftTimers;
  /** The highest feature level that this node announces; one member can hold the cluster back. */
  readonly featureLevelMax: number;
  /** Overrides of the default snapshot policy. */
  readonly compaction: Partial<Pick<CompactionPolicy, 'entries' | 'tailEntries'>>;
  /** Bytes of older segments and snapshots to retain for the audit stream; 0 for none. */
  readonly historyBytesMax: number;
  /** The disk scrub's read rate (0 disables it), and the pause between passes. */
  readonly scrub: { readonly bytesPerSecond: number; readonly pauseMs: number };
  /** Where the master keys come from; null for a node that does not encrypt. */
  readonly keySources: KeySources | null;
  /** The memory that the node may use; by default that of its cgroup or machine. */
  readonly memoryBytesMax?: number | undefined;
  /** True if lock names in the log are replaced by a keyed hash. */
  readonly redactsNames: boolean;
  /** False when no disk space is reserved against a full disk. */
  readonly hasBallast: boolean;
  /** False when every acknowledgement must follow an LMDB commit. */
  readonly usesWriteAheadTail: boolean;
  /** The full OTLP/HTTP URL for spans; null disables tracing. */
  readonly spansUrl: string | null;
  /** The share of the traces whose spans are sent, from 0 to 1. */
  readonly spansRatio: number;
  /** Why the OpenTelemetry variables are ignored; absent when they are not. */
  readonly spansWarning?: string;
  /** True when the end of standard input ends the node (a supervisor holds the other end). */
  readonly untilStdinEnds: boolean;
  /** True: run although a restored cluster says that it has replaced this one. */
  readonly resumesReplaced?: boolean | undefined;
}

/** The listeners beyond loopback, separated by commas; '' for none. */
export function exposedListeners({ client, http, peer }: NodeAddresses): string {
  const exposed = [client, http, peer].flatMap((at) => (at && !isLoopback(at.host) ? [at] : []));
  return exposed.map(formatEndpoint).join(', ');
}

export function isWildcard(host: string): boolean {
  return /^(0\.0\.0\.0|[0:]+)$/.test(host);
}

/**
 * Warnings about valid but suspicious options. Differing ports are right behind a port forwarder;
 * otherwise the bootstrap record would store the wrong ones permanently.
 */
export function optionWarnings(options: ServeOptions): string[] {
  const self = options.members.find((member) => member.nodeId === options.nodeId);
  const warnings = options.spansWarning === undefined ? [] : [options.spansWarning];
  for (const port of ['peer', 'client'] as const) {
    const [here, there] = [options[port], self?.[port] ?? options[port]];
    if (here.port === there.port) continue;
    const listed = `--${port}s says ${formatEndpoint(there)} for node ${options.nodeId}`;
    warnings.push(`--${port} is ${formatEndpoint(here)}, and ${listed}: right only if forwarded`);
  }
  if (options.members.length === 2 && !options.joins) {
    warnings.push('--peers names two nodes: if either fails, the other has no majority. Use three');
  }
  if ((options.memoryBytesMax ?? 0) > memoryAvailable()) {
    const mib = Math.floor(memoryAvailable() / MIB);
    warnings.push(`--memory-max is more than the ${mib} MiB that this process may use`);
  }
  const unreachable = options.members.find(({ peer }) => isWildcard(peer.host));
  if (unreachable !== undefined && options.members.length > 1) {
    const { peer, nodeId } = unreachable;
    const listed = `--peers says ${formatEndpoint(peer)} for node ${nodeId}`;
    warnings.push(`${listed}, which other machines cannot dial; --peer is for listening`);
  }
  return warnings;
}
