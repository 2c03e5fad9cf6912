/** Terms, log indexes, revisions and cluster time pass 2^31 and 2^32 in a replicated cluster. */

import { crc32 } from 'node:zlib';
import t from 'tap';
import { Role } from '../../../src/core/raft/effects.js';
import { EntryKind, type Message } from '../../../src/core/raft/message.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import {
  decodeMessage,
  encodeMessage,
  PEER_HEADER_BYTES,
} from '../../../src/wire/peer/messages.js';
import { raftWith, takeDurable } from '../../paper/single.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';
import { agedMachine, EDGES, numbersFrom } from './aged.js';

const US_PER_MS = 1_000;
const { Acquire, SessionOpen, Watch } = CommandKind;

function throughWire(message: Message): Message {
  const out = new OutBuffer();
  encodeMessage(out, message, crc32);
  return decodeMessage(out.bytes, PEER_HEADER_BYTES, out.length) as Message;
}

for (const edge of EDGES) {
  t.test(`Raft elects and commits while terms and indexes pass ${edge}`, async (t) => {
    const base = { baseIndex: edge - 5, baseTerm: edge - 2 };
    const rafts = [1, 2, 3].map((id) => raftWith({ id, seed: id, ...base }));
    const run = (cutId: number, isDone: () => boolean): void => {
      for (let ticks = 0; !isDone(); ticks += 1) {
        if (ticks > 10_000) throw new Error('no progress');
        for (const raft of rafts) raft.tick();
        rafts.find(({ needsNoOp }) => needsNoOp)?.propose(EntryKind.NoOp, new Uint8Array(0));
        for (const message of rafts.flatMap((raft) => takeDurable(raft))) {
          const isCut = message.from === cutId || message.to === cutId;
          if (!isCut) rafts[message.to - 1]?.step(throughWire(message));
        }
      }
    };
    let cutId = 0;
    for (let round = 0; round < 3; round += 1) {
      const find = () => rafts.find(({ role, nodeId }) => role === Role.Leader && nodeId !== cutId);
      run(cutId, () => find()?.isProposing === true);
      const leader = find() as (typeof rafts)[number];
      for (let at = 0; at < 3; at += 1) leader.propose(EntryKind.Batch, Uint8Array.of(round, at));
      const { lastIndex } = leader;
      run(0, () => rafts.every(({ commitIndex }) => commitIndex === lastIndex));
      for (const raft of rafts) t.same(raft.entryAt(lastIndex)?.data, Uint8Array.of(round, 2));
      cutId = leader.nodeId;
    }
    t.ok(rafts.every(({ term, commitIndex }) => term > edge && commitIndex > edge));
  });

  t.test(`leases, waits and watches go on while revision and time pass ${edge}`, async (t) => {
    const [world, clusterId] = [new World(7), new Uint8Array(16).fill(9)];
    const origin = agedMachine(clusterId, {
      appliedIndex: 1,
      revision: edge - 10,
      now: edge - 2_000,
    });
    const compaction = { entries: 10, logBytes: 2 ** 30, tailEntries: 2 };
    const cluster = new SimCluster(world, { nodes: 3, clusterId, origin, compaction });
    t.teardown(() => cluster.close());
    const pass = (ms: number) => world.run(world.nowUs + ms * US_PER_MS);
    const client = new SimClient(cluster, 1);
    const findLeader = (): SimNode => {
      world.run(world.nowUs + 10_000 * US_PER_MS, () => cluster.serving() !== undefined);
      client.connect(cluster.serving() as SimNode);
      return cluster.serving() as SimNode;
    };
    const call = (operation: readonly unknown[]) => {
      const correlation = client.send(operation);
      pass(20);
      const [, code, stamp, , ...fields] = client.replyTo(correlation) ?? [];
      return { correlation, code, stamp: Number(stamp), fields };
    };
    const leader = findLeader();
    const behind = cluster.nodes.find((node) => node !== leader) as SimNode;
    cluster.crash(behind);
    const watch = call([Watch, null, 'job/']).correlation;
    const [session] = call([SessionOpen, 'open', null, null, null, 60_000]).fields;
    const held = call([Acquire, 'held', null, null, null, 'hot', 4_000]);
    const waiting = call([Acquire, 1, session, null, null, 'hot', 60_000, 30_000]);
    const tokens = numbersFrom(0, 20).map(
      (at) => call([Acquire, `r${at}`, null, null, null, `job/${at}`, 60_000]).fields[1],
    );
    t.ok(held.stamp < edge && held.stamp + 4_000 > edge, 'the lease spans the edge');
    t.strictSame(tokens, numbersFrom(edge - 7, 20));
    const rows = client.replies.get(watch)?.flatMap((reply) => (reply[4] ?? []) as unknown[][]);
    t.strictSame(
      rows?.map(([revision]) => revision),
      tokens,
    );

    const grant = () => client.replyTo(waiting.correlation) ?? [];
    world.run(world.nowUs + 10_000 * US_PER_MS, () => grant()[1] !== ErrorCode.Queued);
    const lateMs = Number(grant()[2]) - (held.stamp + 4_000);
    t.ok(grant()[1] === 0 && lateMs >= 0 && lateMs <= 250, `granted ${lateMs} ms after the expiry`);

    cluster.start(behind);
    pass(3_000);
    t.ok(cluster.counts.fetched > 0, 'a node has installed a snapshot');
    for (const node of cluster.nodes) cluster.crash(node);
    for (const node of cluster.nodes) cluster.start(node);
    const { machine } = findLeader().parts ?? {};
    const { fields, stamp } = call([Acquire, 'after', null, null, null, 'after']);
    t.ok(
      Number(fields[1]) === Number(grant()[5]) + 1 && stamp > edge,
      'they go on after a restart',
    );
    t.equal(machine?.get(Buffer.from('hot'), 0, 3, 0)?.holder?.token, grant()[5]);
    t.strictSame([...cluster.problems, ...cluster.ledger.problems], []);
  });
}
