/**
 * `holdfast admin ls KIND`: lists sessions, waits, connections or watches. Sessions and waits come
 * from the leader. Connections and watches are local to a node, so every endpoint is queried and
 * any that fails is reported.
 */

import { HoldfastError } from '../../client/errors.js';
import { inventoryPages } from '../../client/inventory.js';
import { withPlacedIds } from '../../client/shards/ids.js';
import { type ClusterOptions, readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { withLeader } from '../../ops/cluster/leader-call.js';
import { NodeCall } from '../../ops/cluster/node-call.js';
import { withRouter } from '../../ops/cluster/shard-call.js';
import {
  ALL_SHARDS_OPTION,
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { withAdvice } from '../../ops/terminal/error-hints.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { formatTable } from '../../ops/terminal/output.js';
import { liveShards, type ShardRecord, shardName } from '../../schema/shards/layout.js';
import type { Json } from '../../views/event-json.js';
import { formatDuration } from '../../views/format.js';
import { inventoryRowsOf } from '../../views/inventory-json.js';
import { prefixText } from '../../views/prefix-text.js';
import {
  INVENTORY_KINDS,
  type InventoryKind,
  isInventoryKind,
  isReplicated,
} from '../../wire/client/inventory.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { type Endpoint, formatEndpoint, splitAddress } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { withLocalDefaults } from '../local-defaults.js';
import { describeOptions } from '../use-text.js';

const KIND_LIST = 'sessions, waits, connections or watches';

type Cell = (row: Json) => string;

function plain(name: string): Cell {
  return (row) => String(row[name] ?? '-');
}

function duration(name: string): Cell {
  return (row) => formatDuration(Number(row[name]));
}

function yesNo(name: string): Cell {
  return (row) => (row[name] === true ? 'yes' : 'no');
}

const CALLER = {
  node: plain('node'),
  connection: plain('connection'),
  address: plain('address'),
  client: plain('client_name'),
};

/** The columns of each table, by heading. */
const COLUMNS: Readonly<Record<InventoryKind, Readonly<Record<string, Cell>>>> = {
  sessions: {
    session: plain('session_id'),
    ttl: duration('ttl_ms'),
    'ends in': duration('expires_in_ms'),
    holds: yesNo('has_leases'),
    metadata: plain('metadata'),
  },
  waits: {
    name: plain('name'),
    place: plain('place'),
    waited: duration('waited_ms'),
    session: plain('session_id'),
    metadata: plain('metadata'),
    terms: (row) => describeOptions(row) || '-',
  },
  connections: {
    ...CALLER,
    unanswered: plain('unanswered'),
    waits: plain('waits'),
    watches: plain('watches'),
    'unsent bytes': plain('unsent_bytes'),
  },
  watches: {
    ...CALLER,
    name: (row) => (row['is_prefix'] === true ? prefixText(`${row['name']}`) : `${row['name']}`),
    'next revision': plain('next_revision'),
    blocked: yesNo('blocked'),
  },
};

/** The text table; empty if there are no rows. */
export function inventoryLines(kind: InventoryKind, rows: readonly Json[]): string[] {
  if (rows.length === 0) return [];
  const isSharded = !isReplicated(kind) && rows.some((row) => 'shard' in row);
  const columns = { ...(isSharded && { shard: plain('shard') }), ...COLUMNS[kind] };
  const cells = Object.values(columns);
  const body = rows.map((row) => cells.map((cell) => cell(row)));
  return formatTable([Object.keys(columns), ...body]);
}

async function readRows(
  kind: InventoryKind,
  ask: (operation: PackValue[]) => Promise<Reply>,
): Promise<Json[]> {
  const rows: Json[] = [];
  for await (const page of inventoryPages(ask, kind)) rows.push(...inventoryRowsOf(kind, page));
  return rows;
}

interface Listed {
  readonly rows: readonly Json[];
  /** Nodes whose rows are missing. */
  readonly unreachable: readonly { readonly address: string; readonly reason: string }[];
  /** The shards of which no node has answered. Absent without shards. */
  readonly otherShards?: readonly string[];
}

/**
 * Calls withLeader once per page, because its timeout for one node is too short for a long list.
 */
async function askLeader(kind: InventoryKind, options: ClusterOptions): Promise<Listed> {
  const ask = (operation: PackValue[]) =>
    withLeader(options, (call) => call.request(operation), { isRead: true });
  const how = { isRead: true, ifSharded: async () => true };
  const isSharded = await withLeader(options, async () => false, how);
  const rows = await (isSharded ? askShards(kind, options) : readRows(kind, ask));
  // Waits arrive unordered. Sorting by queue ticket puts each lock's waits in queue order.
  if (kind === 'waits') rows.sort((left, right) => Number(left['place']) - Number(right['place']));
  return { rows, unreachable: [] };
}

function askShards(kind: InventoryKind, options: ClusterOptions): Promise<Json[]> {
  return withRouter(options, async ({ live }) => {
    const parts = live.map(async (shard) => {
      const rows = await readRows(kind, (operation) => shard.read(operation, options.timeoutMs));
      return rows.map((row) => ({ ...withPlacedIds(row, shard.number), shard: shard.name }));
    });
    return (await Promise.all(parts)).flat();
  });
}

async function askNode(kind: InventoryKind, endpoint: Endpoint, options: ClusterOptions) {
  const { timeoutMs, credentials, cluster } = options;
  const call = await NodeCall.open(endpoint, timeoutMs, { credentials });
  try {
    // Each shard is a cluster of its own, and its rows are marked with its name.
    const { shard, clusterId } = call.handshake;
    if (shard === undefined) cluster.check(formatEndpoint(endpoint), clusterId);
    const rows = await readRows(kind, (operation) => call.request(operation));
    return { rows, shard };
  } finally {
    call.close();
  }
}

/** Asks every endpoint, or with `isWhole` every node of the layout. Rejects if none answers. */
async function askEachNode(
  kind: InventoryKind,
  options: ClusterOptions,
  isWhole: boolean,
): Promise<Listed> {
  const { readStoredMap } = await import('../shards/selection.js');
  const readMap = async () => (await readStoredMap(options))?.map ?? null;
  let map = isWhole ? await readMap() : null;
  const all = map && liveShards(map).flatMap(({ addresses }) => addresses.map(splitAddress));
  const endpoints = all ?? options.endpoints;
  const failures: { address: string; error: HoldfastError }[] = [];
  const asked = endpoints.map((endpoint) =>
    askNode(kind, endpoint, options).catch((error: unknown) => {
      if (!(error instanceof HoldfastError)) throw error;
      failures.push({ address: formatEndpoint(endpoint), error });
      return [];
    }),
  );
  const answers = (await Promise.all(asked)).flat();
  if (answers.length === 0) throw withAdvice(failures[0]?.error);
  const unreachable = failures.map(({ address, error }) => {
    return { address, reason: error.details.silent?.[0]?.reason ?? error.message };
  });
  if (answers.some(({ shard }) => shard !== undefined)) map ??= await readMap();
  const layout = map;
  if (layout === null) return { rows: answers.flatMap(({ rows }) => rows), unreachable };
  const isAbsent = ({ number }: ShardRecord) => !answers.some(({ shard }) => shard === number);
  return {
    rows: answers.flatMap(({ rows, shard = 0 }) =>
      rows.map((row) => ({ ...row, shard: shardName(layout, shard) })),
    ),
    unreachable,
    otherShards: liveShards(layout)
      .filter(isAbsent)
      .map(({ name }) => name),
  };
}

async function list(input: CommandInput): Promise<number> {
  const [kind = ''] = input.args;
  if (!isInventoryKind(kind)) throw new OptionError('KIND', `give ${KIND_LIST}, not '${kind}'`);
  const options = readClusterOptions(await withLocalDefaults(input));
  const { output } = input;
  const isWhole = input.flag(ALL_SHARDS_OPTION.name);
  const { rows, unreachable, otherShards } = await (isReplicated(kind)
    ? askLeader(kind, options)
    : askEachNode(kind, options, isWhole));
  const json = { [kind]: rows, ...(isReplicated(kind) ? {} : { unreachable }) };
  const others = otherShards && { other_shards: otherShards };
  output.result({ ...json, ...others }, inventoryLines(kind, rows));
  if (output.isJson) return ExitCode.Ok;
  if (rows.length === 0) output.note(`no ${kind}`);
  for (const { address, reason } of unreachable) {
    output.note(`the ${kind} of ${address} are missing: ${reason}`);
  }
  if (!isWhole && otherShards?.length) {
    output.note(`no node of ${otherShards.join(', ')} is included; see --all-shards`);
  }
  return ExitCode.Ok;
}

export const adminListCommand: CommandSpec = {
  path: ['admin', 'ls'],
  scope: 'all',
  summary: `list ${KIND_LIST}, whoever owns them`,
  details:
    'Sessions and waits are cluster-wide. Connections and watches are local to a node, so ' +
    'exactly the nodes in --endpoints are queried, which needs no leader. A node that does not ' +
    'answer is named on standard error, or in `unreachable` with --json; the command succeeds if ' +
    'at least one answers. Secrets and lease ids are never shown. Exits with 1 (CONFLICT) if the ' +
    'leader changes between two pages, or moves its rows after a peak; run it again.\n\n' +
    'Sessions and waits cover all shards. Connections and watches name their shard, and ' +
    '--all-shards queries every node of every shard for them.',
  arguments: [
    { name: 'KIND', summary: KIND_LIST, isRequired: true, choices: Object.keys(INVENTORY_KINDS) },
  ],
  options: [ALL_SHARDS_OPTION, ...CLUSTER_OPTIONS],
  examples: [
    { args: 'admin ls sessions', description: 'show the ids that `admin expire-session` takes' },
    { args: 'admin ls waits', description: 'show the waiters of all locks, oldest first' },
    {
      args: 'admin ls connections --endpoints 127.0.0.1:7402',
      description: 'list the connections of one node',
    },
    { args: 'admin ls watches --json', description: 'show each watch’s progress as JSON' },
  ],
  run: list,
};
