/** Three shards of one real replica each, on the fake network. Their cluster times differ. */
import type { Client } from '../../../../src/client/client.js';
import type { ConnectOptions } from '../../../../src/client/connect.js';
import { connectWith } from '../../../../src/client/connect.js';
import { Connection } from '../../../../src/replica/connections/connection.js';
import { Commands } from '../../../../src/schema/commands.js';
import { addHashSlots, HASH_SLOTS, noHashSlots } from '../../../../src/schema/shards/hash-slot.js';
import { layoutDigest } from '../../../../src/schema/shards/layout.js';
import { runsOf, tableOf } from '../../../../src/schema/shards/table.js';
import { beginFrame, endFrame } from '../../../../src/wire/client/frame.js';
import { encodeRequest } from '../../../../src/wire/client/request.js';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import type { PackValue } from '../../../../src/wire/msgpack/writer.js';
import { LoneLeader } from '../../replica/access/lone-leader.js';
import { FakeClock } from '../fake-clock.js';
import { FakeNetwork, type FakeRequest, type FakeServer, type FakeWire } from '../fake-network.js';
import { advanced, rejected } from '../fixture.js';

const ALL = addHashSlots(noHashSlots(), 0, HASH_SLOTS);
const TICK_MS = 50;
export const WHO = { actor: 'test', reason: 'a test' };

export class LoneShard implements FakeServer {
  readonly node: LoneLeader;
  readonly address: string;
  readonly requests: FakeRequest[] = [];
  /** The next request with this command is lost with its connection, and kept in `lost`. */
  loses: number | undefined;
  lost: PackValue[] = [];
  /** Its cluster time stands still, as without a leader. */
  isFrozen = false;
  /** Changes the frames that the shard sends. */
  alter = (frames: Uint8Array): Uint8Array => frames;
  private readonly connections = new Map<FakeWire, Connection>();

  constructor(
    private readonly network: FakeNetwork,
    readonly name: string,
    readonly number: number,
    idByte = number + 1,
    level?: number,
  ) {
    this.node = new LoneLeader({}, undefined, null, idByte, undefined, level);
    this.node.pass(number * 3_000);
    this.node.root.close();
    this.node.root = this.node.connect(null, {}, { versionMax: 2 });
    this.address = `${name}:${idByte}`;
    network.servers.set(this.address, this);
    this.tick();
  }

  get clusterId(): string {
    return `0${this.node.idByte}`.repeat(16);
  }

  count(command: number): number {
    return this.requests.filter((request) => request.command === command).length;
  }

  /** Adds `shard`, and the prefixes `a/` and `b/`, to the layout. */
  learn({ number, name, clusterId, address }: LoneShard, base = 0): void {
    const rest = { base, base_time: 0, version: 0, addresses: [address], http: [] };
    const shardRecord = JSON.stringify({
      number,
      name,
      state: 'active',
      cluster_id: clusterId,
      ...rest,
    });
    for (const tablePrefix of ['a/', 'b/'])
      this.node.change(Commands.ShardLayout, { shardRecord, tablePrefix });
  }

  give(tablePrefix: string, to: LoneShard, more = {}): void {
    this.node.change(Commands.ShardGive, {
      tablePrefix,
      slotSet: ALL,
      toShard: to.number,
      ...more,
    });
  }

  copy(tablePrefix: string, to: LoneShard): void {
    const table = tableOf(this.node.replica.shards.tables, Buffer.from(tablePrefix));
    const digest = layoutDigest(to.node.replica.shards);
    for (const { start, end, ownership } of runsOf(table)) {
      const { owner, previous, epoch, detourMs } = ownership;
      const row = { toShard: owner, fromShard: previous, epoch, detourMs };
      const slotSet = addHashSlots(noHashSlots(), start, end);
      to.node.change(Commands.ShardCopy, { tablePrefix, slotSet, layoutDigest: digest, ...row });
    }
  }

  /** The third shard does not hear of it. */
  move(prefix: string, to: LoneShard): void {
    this.give(prefix, to);
    this.copy(prefix, to);
  }

  stop(): void {
    this.network.down.add(this.address);
    this.network.reset(this.address);
  }

  onRequest(request: FakeRequest): void {
    const { wire, correlation, deadlineMs, command, elements } = request;
    this.requests.push(request);
    if (command === this.loses) {
      this.loses = undefined;
      this.lost = elements as PackValue[];
      wire.reset();
    }
    if (!wire.isOpen) return;
    const out = new OutBuffer();
    const position = beginFrame(out);
    encodeRequest(out, correlation, deadlineMs, elements as PackValue[]);
    endFrame(out, position, 1);
    this.node.replica.receive(
      this.connections.get(wire) ?? this.accept(wire),
      out.bytes,
      4,
      out.length,
    );
    this.node.settle();
  }

  onHangUp(wire: FakeWire): void {
    const connection = this.connections.get(wire);
    if (connection === undefined) return;
    connection.closed = true;
    this.node.replica.connectionClosed(connection);
  }

  private accept(wire: FakeWire): Connection {
    const flush = (): void => {
      connection.sealFrame();
      wire.send(this.alter(Uint8Array.from(connection.out.take())));
    };
    const close = (): void => {
      flush();
      this.network.later(() => wire.reset());
    };
    const ignore = (): void => undefined;
    const transport = {
      backlogBytes: 0,
      flush,
      close,
      pauseReading: ignore,
      resumeReading: ignore,
    };
    const connection = new Connection(this.connections.size + 2, 1, transport, 'test');
    connection.origin = this.node.root.connection.origin;
    this.connections.set(wire, connection);
    this.node.replica.connectionOpened(connection);
    return connection;
  }

  private tick(): void {
    this.network.clock.later(TICK_MS, () => {
      if (!this.isFrozen) this.node.pass(TICK_MS);
      this.tick();
    });
  }
}

export function loneShards(level?: number) {
  const clock = new FakeClock();
  const network = new FakeNetwork(clock);
  const all = [
    new LoneShard(network, 'main', 0, 1, level),
    new LoneShard(network, 'a', 1, 2, level),
    new LoneShard(network, 'b', 2, 3, level),
  ] as const;
  const [main, a, b] = all;
  const run = <Value>(promise: Promise<Value>): Promise<Value> => advanced(clock, promise);
  const fails = (promise: Promise<unknown>, code: string) => run(rejected(promise, code));
  const connect = (options: Partial<ConnectOptions> = {}): Promise<Client> =>
    run(connectWith({ endpoints: main.address, ...options }, { clock, dial: network.dial }));
  const join = (): void => {
    for (const shard of all) for (const other of [shard, ...all]) shard.learn(other);
  };
  return { clock, network, all, main, a, b, run, fails, connect, join };
}

/** The shard `a` owns `a/`, and `main` the rest. */
export async function sharded() {
  const shards = loneShards();
  shards.join();
  shards.main.move('a/', shards.a);
  return { ...shards, client: await shards.connect() };
}
