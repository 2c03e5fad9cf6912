/** Runs `holdfast shard list` and `holdfast shard which`. */
import { isHoldfastError } from '../../client/errors.js';
import { checkName } from '../../client/options.js';
import { MS_PER_S } from '../../collections/units.js';
import { staleShards } from '../../ops/shards/reconcile.js';
import { nameOf, type Shard, type ShardSet } from '../../ops/shards/shard-set.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { formatTable } from '../../ops/terminal/output.js';
import { Commands } from '../../schema/commands.js';
import { HASH_SLOTS, hashSlotOf } from '../../schema/shards/hash-slot.js';
import { liveShards, MAIN, type ShardRecord, shardName } from '../../schema/shards/layout.js';
import { ownershipOf, summaryOf, tableOf } from '../../schema/shards/table.js';
import { type SyncStatus, syncLines } from '../../views/sync-status.js';
import { shownPrefix } from '../../wire/client/shard-map.js';
import { operating } from './operating.js';

const SAMPLE_MS = 500;

interface Load {
  readonly operations_per_s: number | null;
  readonly leases: number | null;
  readonly waits: number | null;
}

interface Report {
  readonly node_id: number;
  readonly counters: Readonly<Record<'applied_operations' | 'leases' | 'waits', number>>;
}

const UNKNOWN: Load = { operations_per_s: null, leases: null, waits: null };

/** Unknown for a caller without the verb `status`. */
async function loadOf(set: ShardSet, { link }: Shard): Promise<Load> {
  const sample = async (): Promise<Report & { atMs: number }> => {
    const [report] = await link.ask(Commands.NodeReport, {});
    return { ...(report as Report), atMs: set.operator.clock.nowMs() };
  };
  try {
    const first = await sample();
    await set.sleep(SAMPLE_MS);
    const { counters, atMs, node_id } = await sample();
    const operations = counters.applied_operations - first.counters.applied_operations;
    const rate = Math.round((operations * MS_PER_S) / (atMs - first.atMs));
    const { leases, waits } = counters;
    return {
      operations_per_s: node_id === first.node_id && rate >= 0 ? rate : null,
      leases,
      waits,
    };
  } catch (error) {
    if (isHoldfastError(error)) return UNKNOWN;
    throw error;
  }
}

type Listed = Pick<ShardRecord, 'name' | 'number' | 'cluster_id' | 'addresses' | 'http'>;
type Described = Listed & Load & { readonly state: string; readonly error: string | null };

async function describe(set: ShardSet, listed: Listed & { state: string }): Promise<Described> {
  const { name, number, cluster_id, addresses, http } = listed;
  const shard = set.available.find(({ map }) => map.shard === number);
  const answering = shard?.map.attached ? listed.state : 'detached';
  const state = shard === undefined ? 'unavailable' : answering;
  const load = shard === undefined ? UNKNOWN : await loadOf(set, shard);
  const error = set.faults.get(number)?.message ?? null;
  return { name, number, state, cluster_id, addresses, http, ...load, error };
}

function describeAll(set: ShardSet): Promise<Described[]> {
  if (set.shards.length > 0) return Promise.all(liveShards(set).map((each) => describe(set, each)));
  const { clusterId: cluster_id, addresses } = set.demand(0).link;
  const only = { name: MAIN, number: 0, state: 'active', cluster_id, addresses, http: [] };
  return Promise.all([describe(set, only)]);
}

async function syncStatusesOf(set: ShardSet): Promise<SyncStatus[]> {
  const shards = set.shards.length === 0 ? [] : set.attached;
  const all = await Promise.allSettled(shards.map(({ link }) => link.readSyncStatus()));
  return all.flatMap((each) => (each.status === 'fulfilled' && each.value) || []);
}

function sharesText(slots: Readonly<Record<string, number>>): string {
  const shares = Object.entries(slots);
  return shares
    .map(([name, count]) => `${name} ${count === HASH_SLOTS ? 'all' : count}`)
    .join(', ');
}

export function list(input: CommandInput): Promise<number> {
  return operating(input, async (set) => {
    const shards = await describeAll(set);
    const prefixes = (set.attached.length === 0 ? [] : set.view.tables).map((table) => {
      const owners = [...summaryOf([table]).slots].sort(([left], [right]) => left - right);
      const slots = Object.fromEntries(
        owners.map(([owner, count]) => [shardName(set, owner), count]),
      );
      return { prefix: shownPrefix(table), slots };
    });
    const sync = await syncStatusesOf(set);
    const stale = staleShards(set).map(nameOf);
    const rows = shards.map(({ name, state, operations_per_s, leases, waits, addresses }) =>
      [name, state, operations_per_s, leases, waits, addresses].map((cell) => String(cell ?? '-')),
    );
    input.output.result({ shards, prefixes, stale, sync }, [
      ...formatTable([['shard', 'state', 'operations/s', 'leases', 'waits', 'addresses'], ...rows]),
      '',
      ...formatTable([
        ['prefix', `slots, of ${HASH_SLOTS}`],
        ...prefixes.map(({ prefix, slots }) => [`'${prefix}'`, sharesText(slots)]),
      ]),
      ...shards.flatMap(({ error }) => error ?? []),
      ...new Set(sync.flatMap(syncLines)),
      ...stale.map(
        (name) =>
          `the map of ${name} is behind; unless a move is under way, run holdfast shard sync`,
      ),
    ]);
    return set.attached.length === shards.length ? ExitCode.Ok : ExitCode.Unavailable;
  });
}

export function which(input: CommandInput): Promise<number> {
  const name = checkName(input.args[0] ?? '');
  const bytes = Buffer.from(name);
  return operating(input, async (set) => {
    const { tables } = set.view;
    const { owner, epoch } = ownershipOf(tables, bytes);
    const shard = shardName(set, owner);
    const claim = set.attached.find(({ map }) => map.shard === owner)?.map.tables;
    const confirmed = claim !== undefined && ownershipOf(claim, bytes).owner === owner;
    if (!confirmed) input.output.note(`${shard} does not confirm this; see holdfast shard list`);
    const place = { prefix: shownPrefix(tableOf(tables, bytes)), slot: hashSlotOf(bytes), epoch };
    input.output.result({ name, shard, ...place, confirmed }, [shard]);
    return ExitCode.Ok;
  });
}
