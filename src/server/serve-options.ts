/**
 * The options of `holdfast serve`, and every check of them that needs no file or socket.
 */
import { MIB, MS_PER_S } from '../collections/units.js';
import type { RaftTimers } from '../core/raft/state.js';
import {
  HISTORY_BYTES_KEPT,
  LOG_TAIL_ENTRIES,
  NODE_ID_MAX,
  SCRUB_BYTES_PER_SECOND,
  SCRUB_PAUSE_MS,
  SNAPSHOT_ENTRIES,
} from '../limits.js';
import { isLogLevel, LOG_LEVELS, type LogLevel } from '../observe/logger.js';
import type { CompactionPolicy } from '../replica/snapshot/compaction-state.js';
import { FEATURE_LEVEL_MAX } from '../schema/commands.js';
import { FEATURE_LEVEL_FIRST } from '../schema/define.js';
import type { Settings } from '../schema/settings.js';
import type { KeySources } from '../storage/encryption/key-source.js';
import { type Endpoint, formatEndpoint } from '../wire/client/transport.js';
import { type HttpFlags, type HttpOptions, parseHttpOptions } from './http-options.js';
import { OptionError } from './option-error.js';
import {
  type MemberAddress,
  parseEndpoint,
  parseMemberList,
  parseSettings,
  parseWhole,
  parseZone,
} from './options.js';
import { parseTlsOptions, type TlsFlags, type TlsOptions } from './security/tls-options.js';
import { parseTimers, type TimerFlags } from './timer-options.js';

export interface ServeOptions extends HttpOptions, TlsOptions {
  /** 1 … NODE_ID_MAX, and among `members`. */
  readonly nodeId: number;
  /** The data directory; created if missing. */
  readonly dataFolder: string;
  /** Where this node listens. */
  readonly client: Endpoint;
  readonly peer: Endpoint;
  /** HTTP and WebSocket port; null: none. */
  readonly http: Endpoint | null;
  /** True when the dashboard of this node may free a lock by force. */
  readonly dashboardAdmin: boolean;
  /** This node and every member; one that joins names some of them. By ascending node id. */
  readonly members: readonly MemberAddress[];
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
  /** True if lock names in the log are replaced by a keyed hash. */
  readonly redactsNames: boolean;
  /** False when no disk space is reserved against a full disk. */
  readonly hasBallast: boolean;
  /** The full OTLP/HTTP URL for spans; null disables tracing. */
  readonly spansUrl: string | null;
  /** Why the OpenTelemetry variables are ignored; absent when they are not. */
  readonly spansWarning?: string;
  /** True when the end of standard input ends the node (a supervisor holds the other end). */
  readonly untilStdinEnds: boolean;
}

/** The raw flag values; absent if not given. */
export interface ServeArguments extends HttpFlags, TlsFlags, TimerFlags {
  readonly nodeId?: string | undefined;
  readonly data?: string | undefined;
  readonly client?: string | undefined;
  readonly peer?: string | undefined;
  readonly http?: string | undefined;
  readonly dashboardAdmin?: boolean | undefined;
  readonly peers?: string | undefined;
  readonly clients?: string | undefined;
  readonly bootstrap?: boolean | undefined;
  readonly join?: boolean | undefined;
  readonly zone?: string | undefined;
  readonly setting?: readonly string[] | undefined;
  readonly logLevel?: string | undefined;
  readonly featureLevelMax?: string | undefined;
  readonly snapshotEntries?: string | undefined;
  readonly logTailEntries?: string | undefined;
  readonly otlpEndpoint?: string | undefined;
  /** Environment variables, the fallback for absent flags. */
  readonly environment?: Readonly<Record<string, string | undefined>> | undefined;
  readonly historyMib?: string | undefined;
  readonly scrubMib?: string | undefined;
  readonly scrubPauseS?: string | undefined;
  readonly keySources?: KeySources | null;
  readonly redactNames?: boolean | undefined;
  readonly noBallast?: boolean | undefined;
  readonly untilStdinEnds?: boolean | undefined;
}

const ENTRIES_GREATEST = 1_000_000_000;
const HISTORY_MIB_GREATEST = 1_000_000;
const SCRUB_MIB_GREATEST = 1_000;
const SCRUB_PAUSE_S_GREATEST = 1_000_000;

function parseDashboardAdmin({ dashboardAdmin = false, http }: ServeArguments): boolean {
  if (!dashboardAdmin || http !== undefined) return dashboardAdmin;
  throw new OptionError('--dashboard-admin', 'give --http too: the dashboard is served there');
}

const TRACES_VARIABLE = 'OTEL_EXPORTER_OTLP_TRACES_ENDPOINT';
const OTLP_VARIABLE = 'OTEL_EXPORTER_OTLP_ENDPOINT';
const TRACES_PATH = 'v1/traces';

function parseHttpUrl(option: string, text: string, path: string): string {
  const whole = path === '' ? text : `${text}${text.endsWith('/') ? '' : '/'}${path}`;
  const url = URL.canParse(whole) ? new URL(whole) : null;
  if (url !== null && /^https?:$/.test(url.protocol)) return url.href;
  throw new OptionError(option, `give an http or https address, not '${text}'`);
}

/** The span URL from the flag, else from OpenTelemetry's variables; null for none. */
function parseSpansUrl({ otlpEndpoint, environment = {} }: ServeArguments): string | null {
  if (otlpEndpoint !== undefined) {
    return parseHttpUrl('--otlp-endpoint', otlpEndpoint, TRACES_PATH);
  }
  const isOff =
    environment['OTEL_SDK_DISABLED']?.toLowerCase() === 'true' ||
    environment['OTEL_TRACES_EXPORTER'] === 'none';
  if (isOff) return null;
  const whole = environment[TRACES_VARIABLE] ?? '';
  if (whole !== '') return parseHttpUrl(TRACES_VARIABLE, whole, '');
  const base = environment[OTLP_VARIABLE] ?? '';
  return base === '' ? null : parseHttpUrl(OTLP_VARIABLE, base, TRACES_PATH);
}

/** The variables are often set for other programs, so a bad one is a warning and not an error. */
function readSpans(flags: ServeArguments): Pick<ServeOptions, 'spansUrl' | 'spansWarning'> {
  try {
    return { spansUrl: parseSpansUrl(flags) };
  } catch (error) {
    if (!(error instanceof OptionError) || flags.otlpEndpoint !== undefined) throw error;
    return { spansUrl: null, spansWarning: `no spans are sent: ${error.message}` };
  }
}

function required(option: string, text: string | undefined): string {
  if (text === undefined || text === '') throw new OptionError(option, 'is required');
  return text;
}

function joinMembers(
  peers: ReadonlyMap<number, Endpoint>,
  clients: ReadonlyMap<number, Endpoint>,
): MemberAddress[] {
  const members: MemberAddress[] = [];
  for (const [nodeId, peer] of peers) {
    const client = clients.get(nodeId);
    if (client === undefined) throw new OptionError('--clients', `node ${nodeId} is missing`);
    members.push({ nodeId, peer, client });
  }
  for (const nodeId of clients.keys()) {
    if (!peers.has(nodeId)) throw new OptionError('--peers', `node ${nodeId} is missing`);
  }
  return members.sort((left, right) => left.nodeId - right.nodeId);
}

function parseCompaction(flags: ServeArguments): ServeOptions['compaction'] {
  const { snapshotEntries, logTailEntries } = flags;
  const entries =
    snapshotEntries === undefined
      ? SNAPSHOT_ENTRIES
      : parseWhole('--snapshot-entries', snapshotEntries, 1, ENTRIES_GREATEST);
  const tailEntries =
    logTailEntries === undefined
      ? Math.min(LOG_TAIL_ENTRIES, entries)
      : parseWhole('--log-tail-entries', logTailEntries, 0, ENTRIES_GREATEST);
  if (tailEntries > entries) {
    const text = `give at most --snapshot-entries, ${entries}, not ${tailEntries}`;
    throw new OptionError('--log-tail-entries', text);
  }
  return snapshotEntries === undefined ? { tailEntries } : { entries, tailEntries };
}

function parseFeatureLevel(text: string | undefined): number {
  if (text === undefined) return FEATURE_LEVEL_MAX;
  return parseWhole('--feature-level-max', text, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX);
}

function parseHistory(text: string | undefined): number {
  if (text === undefined) return HISTORY_BYTES_KEPT;
  return parseWhole('--history-mib', text, 0, HISTORY_MIB_GREATEST) * MIB;
}

function parseScrub({ scrubMib, scrubPauseS }: ServeArguments): ServeOptions['scrub'] {
  const bytesPerSecond =
    scrubMib === undefined
      ? SCRUB_BYTES_PER_SECOND
      : parseWhole('--scrub-mib', scrubMib, 0, SCRUB_MIB_GREATEST) * MIB;
  const pauseMs =
    scrubPauseS === undefined
      ? SCRUB_PAUSE_MS
      : parseWhole('--scrub-pause-s', scrubPauseS, 1, SCRUB_PAUSE_S_GREATEST) * MS_PER_S;
  return { bytesPerSecond, pauseMs };
}

/** A joining node needs another member to ask. */
function parseJoin(
  { join = false, bootstrap }: ServeArguments,
  members: readonly unknown[],
): boolean {
  if (!join) return false;
  if (bootstrap === true) throw new OptionError('--join', 'cannot be combined with --bootstrap');
  if (members.length > 1) return true;
  throw new OptionError(
    '--peers',
    'with --join, name at least one existing member as well as this node',
  );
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
  return warnings;
}

/** Validates the flags of `holdfast serve`. Throws OptionError for the first invalid one. */
export function parseServeOptions(flags: ServeArguments): ServeOptions {
  const nodeId = parseWhole('--node-id', required('--node-id', flags.nodeId), 1, NODE_ID_MAX);
  const dataFolder = required('--data', flags.data);
  const client = parseEndpoint('--client', required('--client', flags.client));
  const peer = parseEndpoint('--peer', required('--peer', flags.peer));
  const http = flags.http === undefined ? null : parseEndpoint('--http', flags.http);
  const members = joinMembers(
    parseMemberList('--peers', required('--peers', flags.peers)),
    parseMemberList('--clients', required('--clients', flags.clients)),
  );
  if (!members.some((member) => member.nodeId === nodeId)) {
    const named = members.map((member) => member.nodeId).join(', ');
    throw new OptionError('--node-id', `${nodeId} is not in --peers, which names ${named}`);
  }
  const logLevel = flags.logLevel ?? 'info';
  if (!isLogLevel(logLevel)) {
    throw new OptionError('--log-level', `give one of ${LOG_LEVELS.join(', ')}, not '${logLevel}'`);
  }
  return {
    nodeId,
    dataFolder,
    client,
    peer,
    http,
    ...parseHttpOptions(flags),
    ...parseTlsOptions(flags),
    dashboardAdmin: parseDashboardAdmin(flags),
    members,
    bootstrap: flags.bootstrap ?? false,
    joins: parseJoin(flags, members),
    zone: parseZone(flags.zone),
    settings: parseSettings('--setting', flags.setting ?? []),
    logLevel,
    timers: parseTimers(flags),
    featureLevelMax: parseFeatureLevel(flags.featureLevelMax),
    compaction: parseCompaction(flags),
    historyBytesMax: parseHistory(flags.historyMib),
    scrub: parseScrub(flags),
    keySources: flags.keySources ?? null,
    redactsNames: flags.redactNames ?? false,
    hasBallast: flags.noBallast !== true,
    ...readSpans(flags),
    untilStdinEnds: flags.untilStdinEnds ?? false,
  };
}
