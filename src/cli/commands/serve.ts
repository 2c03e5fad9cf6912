/**
 * `holdfast serve`: runs one node in this process. The server is imported lazily, so that other
 * commands do not load the storage engine and the logger.
 */

import {
  HISTORY_BYTES_KEPT,
  LOG_TAIL_ENTRIES,
  SCRUB_BYTES_PER_SECOND,
  SCRUB_PAUSE_MS,
  SNAPSHOT_ENTRIES,
} from '../../limits.js';
import { LOG_LEVELS } from '../../observe/logger.js';
import type { CommandInput, CommandSpec, OptionSpec } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { parseServeOptions } from '../../server/serve-options.js';
import { ENCRYPTION_FLAGS, readKeySources } from '../encryption-flags.js';
import { HTTP_FLAGS, readHttpFlags } from '../http-flags.js';
import { TIMER_FLAGS } from '../timer-flags.js';
import { readTlsFlags, TLS_FLAGS } from '../tls-flags.js';

const OPTIONS: readonly OptionSpec[] = [
  { name: 'node-id', kind: 'text', value: 'N', summary: 'this node’s id, 1 to 65535' },
  {
    name: 'data',
    kind: 'text',
    value: 'DIR',
    summary: 'the data directory, for its log and identity',
  },
  { name: 'client', kind: 'text', value: 'HOST:PORT', summary: 'where clients connect' },
  { name: 'http', kind: 'text', value: 'HOST:PORT', summary: 'where HTTP and WebSockets connect' },
  ...HTTP_FLAGS,
  {
    name: 'dashboard-admin',
    kind: 'flag',
    value: '',
    summary: 'allow forced releases from the dashboard, which is otherwise read-only',
  },
  { name: 'peer', kind: 'text', value: 'HOST:PORT', summary: 'where the other nodes connect' },
  {
    name: 'peers',
    kind: 'text',
    value: 'ID=HOST:PORT,…',
    summary: 'peer address of every member, this node included; with --join some suffice',
  },
  {
    name: 'clients',
    kind: 'text',
    value: 'ID=HOST:PORT,…',
    summary: 'client address of the same nodes, as clients reach it',
  },
  {
    name: 'bootstrap',
    kind: 'flag',
    value: '',
    summary: 'create the cluster if no member belongs to one yet; on one node only',
  },
  {
    name: 'join',
    kind: 'flag',
    value: '',
    summary: 'wait until `holdfast member add` makes this node a member of the cluster in --peers',
  },
  ...TLS_FLAGS,
  ...TIMER_FLAGS,
  { name: 'zone', kind: 'text', value: 'ZONE', summary: 'label of the failure domain' },
  {
    name: 'setting',
    kind: 'list',
    value: 'NAME=VALUE',
    summary: 'a replicated setting for bootstrap (docs/reference/constants.md); may be repeated',
  },
  {
    name: 'log-level',
    kind: 'text',
    value: 'LEVEL',
    summary: LOG_LEVELS.join(', '),
    defaultText: 'info',
  },
  {
    name: 'feature-level-max',
    kind: 'text',
    value: 'N',
    summary:
      'cap the cluster’s feature level while this node is a member, to allow a rollback to the ' +
      'previous version (docs/operations/deploying.md, Upgrade); by default, the highest level ' +
      'that this version supports',
  },
  {
    name: 'snapshot-entries',
    kind: 'text',
    value: 'N',
    summary: 'log entries between two snapshots of this node',
    defaultText: `${SNAPSHOT_ENTRIES} or up to 28 % fewer, by node id`,
  },
  {
    name: 'log-tail-entries',
    kind: 'text',
    value: 'N',
    summary: 'log entries to keep before a snapshot, for slightly lagging followers',
    defaultText: String(LOG_TAIL_ENTRIES),
  },
  {
    name: 'history-mib',
    kind: 'text',
    value: 'N',
    summary: 'MiB of older log and snapshots to keep for the audit stream; 0 keeps none',
    defaultText: String(HISTORY_BYTES_KEPT >> 20),
  },
  {
    name: 'scrub-mib',
    kind: 'text',
    value: 'N',
    summary: 'read rate of the background disk scrub in MiB per second; 0 disables it',
    defaultText: String(SCRUB_BYTES_PER_SECOND >> 20),
  },
  {
    name: 'scrub-pause-s',
    kind: 'text',
    value: 'N',
    summary: 'seconds between two scrub passes',
    defaultText: String(SCRUB_PAUSE_MS / 1_000),
  },
  ...ENCRYPTION_FLAGS,
  {
    name: 'redact-names',
    kind: 'flag',
    value: '',
    summary: 'replace lock names in the log by a keyed hash; spans never hold a name',
  },
  {
    name: 'no-ballast',
    kind: 'flag',
    value: '',
    summary: 'reserve no disk space against a full disk; for development and tests',
  },
  {
    name: 'otlp-endpoint',
    kind: 'text',
    value: 'URL',
    summary:
      'URL of an OTLP/HTTP trace collector, without /v1/traces; by default ' +
      'OTEL_EXPORTER_OTLP_ENDPOINT, and without either no spans are sent',
  },
  {
    name: 'until-stdin-ends',
    kind: 'flag',
    value: '',
    summary: 'stop when standard input ends, for supervisors',
  },
];

const STATUS_BY_END = {
  stopped: ExitCode.Ok,
  refused: ExitCode.Configuration,
  disk: ExitCode.Disk,
  fault: ExitCode.Fault,
} as const;

async function run(input: CommandInput): Promise<number> {
  const options = parseServeOptions({
    nodeId: input.text('node-id'),
    data: input.text('data'),
    client: input.text('client'),
    peer: input.text('peer'),
    http: input.text('http'),
    ...readHttpFlags(input),
    ...readTlsFlags(input),
    dashboardAdmin: input.flag('dashboard-admin'),
    peers: input.text('peers'),
    clients: input.text('clients'),
    bootstrap: input.flag('bootstrap'),
    join: input.flag('join'),
    heartbeatMs: input.text('heartbeat-ms'),
    electionTimeoutMs: input.text('election-timeout-ms'),
    zone: input.text('zone'),
    setting: input.list('setting'),
    logLevel: input.text('log-level'),
    featureLevelMax: input.text('feature-level-max'),
    snapshotEntries: input.text('snapshot-entries'),
    logTailEntries: input.text('log-tail-entries'),
    historyMib: input.text('history-mib'),
    scrubMib: input.text('scrub-mib'),
    scrubPauseS: input.text('scrub-pause-s'),
    keySources: readKeySources(input),
    redactNames: input.flag('redact-names'),
    noBallast: input.flag('no-ballast'),
    otlpEndpoint: input.text('otlp-endpoint'),
    environment: process.env,
    untilStdinEnds: input.flag('until-stdin-ends'),
  });
  const { serve } = await import('../../server/main.js');
  return STATUS_BY_END[await serve(options)];
}

export const serveCommand: CommandSpec = {
  path: ['serve'],
  summary: 'run one node of a cluster',
  details:
    'Logs JSON lines to standard output, including `serving` when it is ready. On SIGTERM or ' +
    'SIGINT the node shuts down gracefully: it transfers leadership, answers the requests that ' +
    'it can, and closes its log. A node whose disk fails kills itself with SIGKILL.',
  arguments: [],
  options: OPTIONS,
  examples: [
    {
      args:
        'serve --node-id 1 --data /var/lib/holdfast --client 10.0.0.1:7401 --peer 10.0.0.1:7601 ' +
        '--peers 1=10.0.0.1:7601,2=10.0.0.2:7601,3=10.0.0.3:7601 ' +
        '--clients 1=10.0.0.1:7401,2=10.0.0.2:7401,3=10.0.0.3:7401 --bootstrap',
      description:
        'bootstrap a cluster of three; start the other nodes likewise, without --bootstrap',
    },
  ],
  run,
};
