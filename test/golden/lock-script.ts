/**
 * Runs lock and watch scripts on simulated clusters. README.md lists the commands.
 *
 * Requests and replies have the names of the schema. Times and log indexes are left out of the
 * output, and ids are numbered in the order in which they appear: #1, #2.
 */
import { hexOf } from '../../src/collections/bytes.js';
import { COMMAND_ROWS, CommandKind } from '../../src/schema/commands.js';
import type { CommandRow, FieldRow } from '../../src/schema/define.js';
import { codeName, ERROR_CODE_MIN, ErrorCode, errorRow } from '../../src/schema/errors.js';
import { leaseEndName } from '../../src/schema/events.js';
import { HEAD_ROWS, QUEUED_FIELDS } from '../../src/schema/fields.js';
import { addHashSlots, hashSlotOf, noHashSlots } from '../../src/schema/shards/hash-slot.js';
import { layoutDigest, MAIN, type ShardRecord } from '../../src/schema/shards/layout.js';
import { ownershipOf } from '../../src/schema/shards/table.js';
import type { Json } from '../../src/views/event-json.js';
import { eventOf } from '../../src/views/event-json.js';
import { VERSION_WITH_SHARDS } from '../../src/wire/client/handshake.js';
import { SimClient } from '../sim/sim-client.js';
import { SimCluster, type SimNode } from '../sim/sim-cluster.js';
import { hashOf } from '../sim/sim-security.js';
import { World } from '../sim/world.js';
import type { Interpreter } from './script.js';

const US_PER_MS = 1_000;
/** Simulated time after each command: enough for every node to apply it. */
const STEP_MS = 50;
const ELECTION_MS_MAX = 20_000;
const HIDDEN = new Set(['deadline', 'since', 'applied_index', 'age_ms', 'principal']);

interface Caller {
  readonly client: SimClient;
  /** The command of each correlation. */
  readonly sent: Map<number, CommandRow>;
}

export class LockScript implements Interpreter {
  private readonly world = new World(1);
  /** By the name of their shard, in the order of the shards' numbers. */
  private readonly clusters = new Map([[MAIN, new SimCluster(this.world, {})]]);
  private readonly callers = new Map<string, Caller>();
  private readonly ids: Uint8Array[] = [];
  private readonly secrets: Uint8Array[] = [];
  private output: [caller: string, line: string][] = [];

  run(line: string): string[] {
    this.output = [];
    const [first = '', second = '', ...rest] = line.split(' ');
    if (first === 'wait') this.advance(Number(second));
    else if (first === 'crash-leader') this.crashLeader();
    else if (first === 'add-shard') this.addShard(second);
    else if (first === 'ownership') this.showOwnership(second, rest[0] ?? '');
    else if (second === 'connect') this.connect(first, rest);
    else if (second === 'disconnect') this.caller(first).client.disconnect();
    else this.send(first, second, rest);
    this.advance(STEP_MS);
    // The order between two connections is a matter of timing. Within one it is kept.
    this.output.sort(([left], [right]) => (left < right ? -1 : Number(left > right)));
    return this.output.map(([caller, text]) => `${caller}: ${text}`);
  }

  private advance(ms: number): void {
    this.world.run(this.world.nowUs + ms * US_PER_MS);
  }

  private cluster(shard = MAIN): SimCluster {
    const cluster = this.clusters.get(shard);
    if (cluster === undefined) throw new Error(`no such shard: ${shard}`);
    return cluster;
  }

  private leader(cluster = this.cluster()): SimNode {
    const { world } = this;
    world.run(world.nowUs + ELECTION_MS_MAX * US_PER_MS, () => cluster.serving() !== undefined);
    return cluster.serving()!;
  }

  private crashLeader(): void {
    this.cluster().crash(this.leader(), true);
    this.leader();
  }

  /** Starts a cluster, and tells every shard of every other. A shard must hear of itself first. */
  private addShard(name: string): void {
    const clusterId = new Uint8Array(16).fill(this.clusters.size);
    this.clusters.set(name, new SimCluster(this.world, { clusterId, host: name }));
    const records = [...this.clusters].map(([shard, cluster], number) =>
      recordOf(shard, number, cluster),
    );
    for (const own of records) {
      for (const record of [own, ...records.filter((other) => other !== own)]) {
        const fields = [`request=add-${record.name}`, `shard_record=${JSON.stringify(record)}`];
        this.send(`operator@${own.name}`, 'shard_layout', [...fields, 'actor=ops', 'reason=setup']);
        this.advance(STEP_MS);
      }
    }
  }

  private showOwnership(shard: string, name: string): void {
    const { tables } = this.leader(this.cluster(shard)).parts!.machine.shards;
    const { owner, previous, epoch, detourMs } = ownershipOf(tables, Buffer.from(name));
    const record = `owner=${owner} previous=${previous} epoch=${epoch} detour_ms=${detourMs}`;
    this.output.push([shard, `${name} ${record}`]);
  }

  private caller(name: string): Caller {
    return this.callers.get(name) ?? this.connect(name, []);
  }

  private connect(name: string, words: readonly string[]): Caller {
    const [, shard] = name.split('@');
    const cluster = this.cluster(shard);
    const leader = this.leader(cluster);
    const follower = cluster.nodes.find((node) => node !== leader && node.replica !== null);
    this.callers.get(name)?.client.disconnect();
    const caller = { client: new SimClient(cluster, this.callers.size + 1), sent: new Map() };
    caller.client.onReply = (reply) => {
      const command = caller.sent.get(Number(reply[0]));
      for (const text of command ? this.describe(command, reply) : [])
        this.output.push([name, text]);
    };
    if (shard !== undefined) caller.client.versionMax = VERSION_WITH_SHARDS;
    caller.client.token = words.find((word) => word.startsWith('token='))?.slice(6) ?? null;
    caller.client.onClose = () => {
      if (this.callers.get(name) === caller) this.output.push([name, 'closed by the node']);
    };
    caller.client.connect(words.includes('follower') ? follower! : leader);
    this.callers.set(name, caller);
    this.advance(STEP_MS);
    return caller;
  }

  private send(name: string, commandName: string, pairs: readonly string[]): void {
    const command = COMMAND_ROWS.find((row) => row.name === commandName);
    if (command === undefined) throw new Error(`no such command: ${commandName}`);
    const fields = [...HEAD_ROWS.slice(0, command.isLogged ? undefined : 1), ...command.fields];
    const operation: unknown[] = fields.map((_, at) => (at === 0 ? command.number : null));
    for (const [key = '', text = ''] of pairs.map((pair) => pair.split(/=(.*)/))) {
      const at = fields.findIndex((field) => field.name === key || field.json === key);
      if (at < 0) throw new Error(`${commandName} has no field ${key}`);
      operation[at] = this.parse(text);
    }
    const { client, sent } = this.caller(name);
    sent.set(client.send(operation, 60_000), command);
  }

  private parse(text: string): unknown {
    if (text.startsWith('['))
      return text
        .slice(1, -1)
        .split(',')
        .map((item) => this.parse(item));
    if (text.startsWith('#')) return this.ids[Number(text.slice(1)) - 1];
    if (/^secret\d+$/.test(text)) return this.secrets[Number(text.slice(6)) - 1];
    const [, part, inner = ''] = /^(hash|id|slot|digest)\((.*)\)$/.exec(text) ?? [];
    if (part === 'slot') return addHashSlots(noHashSlots(), hashSlotOf(Buffer.from(inner)));
    if (part === 'digest')
      return layoutDigest(this.leader(this.cluster(inner)).parts!.machine.shards);
    if (part === 'hash') return Buffer.from(hashOf(inner), 'hex');
    if (part === 'id') return hashOf(inner).slice(0, 16);
    return /^(\d+|true|false)$/.test(text) ? JSON.parse(text) : text;
  }

  private describe(command: CommandRow, reply: readonly unknown[]): string[] {
    const code = Number(reply[1]);
    if (code === ErrorCode.Watching) return describeWatch(reply.slice(4));
    const isError = code >= ERROR_CODE_MIN;
    const success = code === ErrorCode.Queued ? QUEUED_FIELDS : command.replyFields;
    const fields: readonly FieldRow[] = isError ? errorRow(code).detail : success;
    const values = reply.slice(isError ? 6 : 4);
    const shown = fields.flatMap((field, at) => {
      const value = values[at] ?? null;
      if (field.name === 'secret' && value !== null)
        this.secrets.push(Uint8Array.from(value as Uint8Array));
      if (value === null || field.name === 'secret' || HIDDEN.has(field.name)) return [];
      const nameOf = command.number === CommandKind.Cancel ? codeName : leaseEndName;
      const text = field.name === 'cause' ? nameOf(Number(value)) : this.format(field, value);
      return text === '' ? [] : [`${field.name}=${text}`];
    });
    return [[command.name, codeName(code), ...shown, ...(reply[3] ? ['(replay)'] : [])].join(' ')];
  }

  private format({ type, name }: Pick<FieldRow, 'type' | 'name'>, value: unknown): string {
    if (name === 'lock') return describeLock(value);
    if (name === 'cycle') return JSON.stringify(value);
    if (name === 'leases') {
      const rows = (value as [Uint8Array, string[], number, number[]][]).map(
        ([id, names, , holder]) => {
          return `(${this.format({ type: 'id', name: '' }, id)} ${names} token=${holder[0]})`;
        },
      );
      return rows.join(',');
    }
    if (!(value instanceof Uint8Array)) return String(value);
    if (type !== 'id') return Buffer.from(value).toString();
    const known = this.ids.findIndex((id) => hexOf(id) === hexOf(value));
    return `#${known >= 0 ? known + 1 : this.ids.push(Uint8Array.from(value))}`;
  }
}

function recordOf(name: string, number: number, { clusterId }: SimCluster): ShardRecord {
  const place = { cluster_id: hexOf(clusterId), addresses: [`${name}:1`], http: [] };
  return { number, name, state: 'active', base: 0, base_time: 0, version: 0, ...place };
}

function describeLock(row: unknown): string {
  const [name, , holder, waiters] = row as [string, number, number[] | null, number];
  const state = [name, holder === null ? 'free' : `held token=${holder[0]}`, `waiters=${waiters}`];
  return `(${[...state, ...describeMap((row as unknown[])[6])].join(' ')})`;
}

/** The options of an event or the use of a lock, without times and rows. */
function describeMap(map: unknown): string[] {
  return Object.entries(map ?? {}).flatMap(([key, value]) => {
    if (key === 'holders') return [];
    return [key === 'unavailable_until' ? key : `${key}=${value}`];
  });
}

/** Progress notifications depend on timing, so they are not shown. */
function describeWatch([events, , locks]: readonly unknown[]): string[] {
  const snapshot = ((locks ?? []) as unknown[]).map((row) => `snapshot ${describeLock(row)}`);
  const lines = (events as unknown[][]).map((row) => {
    const event: Json = eventOf(row);
    const details = ['fencing_token', 'place', 'cause'].filter((key) => event[key]);
    const head = ['event', event['revision'], event['type'], event['name']].filter(Boolean);
    return [...head, ...details.map((key) => `${key}=${event[key]}`), ...describeMap(row[8])].join(
      ' ',
    );
  });
  return [...snapshot, ...lines];
}
