/**
 * The flags of `holdfast serve`. Each row is also a key of the configuration file, an environment
 * variable, a line of the help and, in camel case, a property of ServeArguments. The placeholders
 * FILE and DIR mark a path, N a whole number, and CMD a value that is never printed.
 */
import { LOG_TAIL_ENTRIES, SNAPSHOT_ENTRIES } from '../../limits.js';
import { LOG_LEVELS } from '../../observe/logger.js';
import type { OptionSpec } from '../../ops/terminal/command.js';
import { HISTORY_BYTES_KEPT, SCRUB_BYTES_PER_SECOND, SCRUB_PAUSE_MS } from '../../server/limits.js';
import { ENCRYPTION_FLAGS, variableOf } from '../encryption-flags.js';
import { HTTP_FLAGS } from '../http-flags.js';
import { TIMER_FLAGS } from '../timer-flags.js';
import { TLS_FLAGS } from '../tls-flags.js';

export const CONFIG_FLAG: OptionSpec = {
  name: 'config',
  kind: 'text',
  value: 'FILE',
  summary: 'a YAML or JSON file whose keys are the names of the flags of `serve`',
};

export const SERVE_FLAGS: readonly OptionSpec[] = [
  CONFIG_FLAG,
  {
    name: 'check',
    kind: 'flag',
    value: '',
    summary: 'check the configuration, print each value with its source, and exit',
  },
  {
    name: 'node-id',
    kind: 'text',
    value: 'N',
    summary: 'this node’s id, 1 to 65535',
    defaultText: 'the one of --peers that has this machine’s host name or address',
  },
  {
    name: 'data',
    kind: 'text',
    value: 'DIR',
    summary: 'the data directory, for its log and identity; required',
  },
  {
    name: 'client',
    kind: 'text',
    value: 'HOST:PORT',
    summary: 'the address to listen on for clients',
    defaultText: 'from --clients, or 127.0.0.1:7401',
  },
  {
    name: 'http',
    kind: 'text',
    value: 'HOST:PORT',
    summary: 'the address to listen on for HTTP and WebSockets, or `off`',
    defaultText: 'the client port + 100; off if --client, --clients, --peer and --peers are given',
  },
  ...HTTP_FLAGS,
  {
    name: 'dashboard-admin',
    kind: 'flag',
    value: '',
    summary: 'allow forced releases from the dashboard, which is otherwise read-only',
  },
  {
    name: 'peer',
    kind: 'text',
    value: 'HOST:PORT',
    summary: 'the address to listen on for the other nodes',
    defaultText: 'from --peers, or the client port + 200 on loopback',
  },
  {
    name: 'peers',
    kind: 'text',
    value: 'ID=HOST:PORT,…',
    summary: 'peer address of every member, this node included; with --join some suffice',
    defaultText: 'a cluster of this node alone',
  },
  {
    name: 'clients',
    kind: 'text',
    value: 'ID=HOST:PORT,…',
    summary: 'client address of the same nodes, as clients reach it',
    defaultText: 'the hosts of --peers, and their ports - 200',
  },
  {
    name: 'bootstrap',
    kind: 'flag',
    value: '',
    summary:
      'create the cluster if no member belongs to one yet; for the first start of one node only',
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

/** The flag as the help shows it, with its environment variable. */
export function withVariable(flag: OptionSpec): OptionSpec {
  const suffix = ` (or ${variableOf(flag.name)})`;
  return flag.summary.endsWith(suffix) ? flag : { ...flag, summary: flag.summary + suffix };
}
