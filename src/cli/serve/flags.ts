/**
 * The flags of `holdfast serve`, in the order of the help. Each row is also a key of the
 * configuration file and an environment variable. Its value becomes the property of ServeOptions
 * that has the row's key; node-options.ts adds the properties that depend on several flags.
 *
 * The placeholders FILE and DIR mark a path, N a whole number, and CMD a value that is never
 * printed.
 */
import { MIB, MS_PER_S } from '../../collections/units.js';
import {
  ELECTION_TICKS_MIN,
  HEARTBEAT_TICKS,
  LOG_TAIL_ENTRIES,
  NODE_ID_MAX,
  SNAPSHOT_ENTRIES,
  TICK_MS,
} from '../../limits.js';
import { LOG_LEVELS } from '../../observe/log-level.js';
import type { OptionSpec } from '../../ops/terminal/command.js';
import {
  ADDRESS,
  anyText,
  DIR,
  defaulted,
  FILE,
  type FlagValues,
  mebibytes,
  oneOf,
  optional,
  repeated,
  sizeFrom,
  timeIn,
  toggle,
  whole,
} from '../../ops/terminal/flag-rows.js';
import { parseZone } from '../../ops/terminal/flag-values.js';
import { FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MAX } from '../../schema/commands.js';
import { FEATURE_LEVEL_FIRST } from '../../schema/define.js';
import { HISTORY_BYTES_KEPT, SCRUB_BYTES_PER_SECOND, SCRUB_PAUSE_MS } from '../../server/limits.js';
import { MEMORY_BYTES_LEAST } from '../../server/memory.js';
import { CONNECTIONS_PER_ADDRESS_MAX } from '../../server/serve-options.js';
import { KEY_ROWS } from '../encryption-flags.js';
import { DASHBOARD_ADMIN, PORT_FLAGS } from '../port-flags.js';
import { parseCollectorUrl } from './span-options.js';

/** Reports of free space and readiness lapse after a second without a heartbeat. */
const HEARTBEAT_MS_GREATEST = 500;
/** An election timeout lasts at least this many heartbeats, so that a few may be lost. */
export const HEARTBEATS_PER_TIMEOUT_LEAST = 5;
const ENTRIES_GREATEST = 1_000_000_000;

/** node-addresses.ts parses these lists, because their default ports depend on other flags. */
const MEMBERS = anyText('ID=HOST:PORT,…');
const ZONE = { placeholder: 'ZONE', parse: parseZone };
const ADDRESS_OR_OFF = {
  ...ADDRESS,
  parse: (option: string, text: string) =>
    /^(off|false|no|none)$/i.test(text) ? undefined : ADDRESS.parse(option, text),
};

export const CONFIG_FLAG: OptionSpec = optional(
  'config',
  FILE,
  'a YAML or JSON file whose keys are the names of the flags of `serve`',
);

export const SERVE_ROWS = {
  nodeId: optional(
    'node-id',
    whole(1, NODE_ID_MAX),
    'this node’s id, 1 to 65535',
    'the one of --peers that has this machine’s host name or address',
  ),
  dataDirectory: defaulted(
    'data',
    DIR,
    '',
    'the data directory, for its log and identity; required',
  ),
  client: optional(
    'client',
    ADDRESS,
    'the address to listen on for clients',
    'from --clients, or 127.0.0.1:7401',
  ),
  http: optional(
    'http',
    ADDRESS_OR_OFF,
    'the address to listen on for HTTP and WebSockets, or `off`',
    'the client port + 100; off if --client, --clients, --peer and --peers are given',
  ),
  ...PORT_FLAGS,
  dashboardAdmin: DASHBOARD_ADMIN,
  peer: optional(
    'peer',
    ADDRESS,
    'the address to listen on for the other nodes',
    'from --peers, or the client port + 200 on loopback',
  ),
  peers: optional(
    'peers',
    MEMBERS,
    'peer address of every member, this node included; with --join some suffice',
    'a cluster of this node alone',
  ),
  clients: optional(
    'clients',
    MEMBERS,
    'client address of the same nodes, as clients reach it',
    'the hosts of --peers, and their ports - 200',
  ),
  bootstrap: toggle(
    'bootstrap',
    'create the cluster if no member belongs to one yet; for the first start of one node only',
  ),
  joins: toggle(
    'join',
    'wait until `holdfast member add` makes this node a member of the cluster in --peers',
  ),
  tlsCert: optional(
    'tls-cert',
    FILE,
    'this node’s certificate, for all its ports; all TLS files are reloaded on change',
  ),
  tlsKey: optional('tls-key', FILE, 'the private key of --tls-cert'),
  tlsCa: optional('tls-ca', FILE, 'the CAs whose node and client certificates are trusted'),
  tlsClientCas: repeated(
    'tls-client-ca',
    FILE,
    'further CAs, which are trusted for client certificates only; may be repeated',
  ),
  tlsCrls: repeated('tls-crl', FILE, 'revocation lists, in PEM or DER; may be repeated'),
  isInsecure: toggle(
    'insecure',
    'listen beyond loopback without requiring TLS and authentication; until the cluster has ' +
      'both, whoever reaches a port can do everything',
  ),
  isAuthRequired: toggle(
    'auth-required',
    'admit no caller until `holdfast init` turns authentication on; implied beyond loopback',
  ),
  isTlsForced: toggle(
    'tls-required',
    'never use plain text, whatever the cluster’s setting `tls` is; implied beyond loopback',
  ),
  connectionsPerAddress: optional(
    'connections-per-address',
    whole(1, CONNECTIONS_PER_ADDRESS_MAX),
    'how many connections one source address may have to the client port, and to HTTP',
    'no bound',
  ),
  heartbeatMs: optional(
    'heartbeat-ms',
    timeIn(1, TICK_MS, HEARTBEAT_MS_GREATEST),
    'time between two heartbeats of the leader; give every node the same',
    String(HEARTBEAT_TICKS * TICK_MS),
  ),
  electionTimeoutMs: optional(
    'election-timeout-ms',
    timeIn(1, HEARTBEATS_PER_TIMEOUT_LEAST * TICK_MS, 60_000),
    'a follower starts an election after this much silence, or up to twice as much; ' +
      'at least five heartbeats, and the same on every node',
    String(ELECTION_TICKS_MIN * TICK_MS),
  ),
  zone: defaulted('zone', ZONE, '', 'label of the failure domain'),
  settings: repeated(
    'setting',
    anyText('NAME=VALUE'),
    'a replicated setting for bootstrap (docs/reference/constants.md); may be repeated',
  ),
  logLevel: defaulted('log-level', oneOf(LOG_LEVELS, 'LEVEL'), 'info', LOG_LEVELS.join(', ')),
  featureLevelMax: optional(
    'feature-level-max',
    whole(FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX),
    'cap the cluster’s feature level while this node is a member, to allow a rollback to the ' +
      `previous version (docs/operations/upgrading.md); a value below ${FEATURE_LEVEL_FLOOR} ` +
      'counts as that; by default, the highest level that this version supports',
  ),
  memoryBytesMax: optional(
    'memory-max',
    sizeFrom(MEMORY_BYTES_LEAST),
    'the memory that this node may use; the cluster refuses new leases before it needs more. ' +
      'Give every node the same',
    'the limit of its cgroup, or the machine’s memory',
  ),
  snapshotEntries: optional(
    'snapshot-entries',
    whole(1, ENTRIES_GREATEST),
    'log entries between two snapshots of this node',
    `${SNAPSHOT_ENTRIES} or up to 28 % fewer, by node id`,
  ),
  logTailEntries: optional(
    'log-tail-entries',
    whole(0, ENTRIES_GREATEST),
    'log entries to keep before a snapshot, for slightly lagging followers',
    String(LOG_TAIL_ENTRIES),
  ),
  historyBytesMax: defaulted(
    'history-mib',
    mebibytes(0, 1_000_000),
    HISTORY_BYTES_KEPT / MIB,
    'MiB of older log and snapshots to keep for the audit stream; 0 keeps none',
  ),
  scrubBytesPerSecond: defaulted(
    'scrub-mib',
    mebibytes(0, 1_000),
    SCRUB_BYTES_PER_SECOND / MIB,
    'read rate of the background disk scrub in MiB per second; 0 disables it',
  ),
  scrubPauseMs: defaulted(
    'scrub-pause-s',
    timeIn(MS_PER_S, 1, 1_000_000),
    SCRUB_PAUSE_MS / MS_PER_S,
    'seconds between two scrub passes',
  ),
  ...KEY_ROWS,
  redactsNames: toggle(
    'redact-names',
    'replace lock names in the log by a keyed hash; spans never hold a name',
  ),
  allowsUnsafeStorage: toggle(
    'unsafe-storage',
    'start on NFS, SMB or a file system in memory, or without a kernel lock; this risks lost ' +
      'data and two holders',
  ),
  noBallast: toggle(
    'no-ballast',
    'reserve no disk space against a full disk; for development and tests',
  ),
  noWriteAheadTail: toggle(
    'no-write-ahead-tail',
    'acknowledge a write only after its LMDB commit, which makes a lone request slower',
  ),
  spansUrl: optional(
    'otlp-endpoint',
    { placeholder: 'URL', parse: parseCollectorUrl },
    'URL of an OTLP/HTTP trace collector, without /v1/traces; by default ' +
      'OTEL_EXPORTER_OTLP_ENDPOINT, and without either no spans are sent',
  ),
  resumesReplaced: toggle(
    'resume-replaced',
    'run although a restored cluster has replaced this one; if both run, each grants every lock',
  ),
  untilStdinEnds: toggle('until-stdin-ends', 'stop when standard input ends, for supervisors'),
};

export type ServeFlags = FlagValues<typeof SERVE_ROWS>;

export const SERVE_FLAGS: readonly OptionSpec[] = [
  CONFIG_FLAG,
  toggle('check', 'check the configuration, print each value with its source, and exit'),
  ...Object.values(SERVE_ROWS),
];
