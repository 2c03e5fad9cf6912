/** The shipped client and five real replicas in virtual time, while machines and routes vanish. */
import { connectWith } from '../../../src/client/connect.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { FRAME_HEADER_BYTES, FrameReader, frameBytesAt } from '../../../src/wire/client/frame.js';
import type { Dial } from '../../../src/wire/client/transport.js';
import { atMost, electionMs, type Lab, rule } from './network-lab.js';

const FAILURES: Record<string, (lab: Lab) => void> = {
  vanishes: ({ vanish, leader }) => vanish(leader),
  'vanishes with a follower': ({ vanish, leader, followers }) => vanish(leader, followers[0]!),
  freezes: ({ cluster, leader }) => cluster.pause(leader),
  'is cut off while a follower is silent': ({ isolate, vanish, leader, followers }) => {
    isolate(leader);
    vanish(followers[0]!);
  },
};
for (const [name, fail] of Object.entries(FAILURES)) {
  rule(`a client follows the election when the leader ${name}`, async (t, lab) => {
    const { gap, busy } = await lab.work();
    fail(lab);
    const electedMs = await electionMs(lab);
    atMost(t, await gap(t), electedMs + 450);
    t.equal(lab.relays(), 0);
    t.ok(busy.nodes().length <= 2, 'the connections of the probe are closed');
  });
}

rule('without a route to the leader it is relayed, and later goes direct', async (t, lab) => {
  const { gap, busy, holder } = await lab.work();
  lab.cut(lab.leader);
  await gap(t);
  t.equal(lab.relays(), 2);
  const { jeopardies } = holder.client.counters;
  lab.route(lab.leader, 0);
  await lab.scene.run(10_000, () => lab.relays() === 0);
  atMost(t, await gap(t, 100), 1_400);
  t.strictSame([busy.nodes(), holder.nodes()], [[lab.leader.nodeId], [lab.leader.nodeId]]);
  t.equal(holder.client.counters.jeopardies, jeopardies);
});

rule('a client that reaches one node outlasts the leader', async (t, lab) => {
  const { gap, busy, holder } = await lab.work([lab.followers[0]!]);
  t.equal(lab.relays(), 2);
  lab.vanish(lab.leader);
  const electedMs = await electionMs(lab);
  atMost(t, await gap(t), electedMs + 450);
  await lab.settled(holder.client.close());
  t.strictSame([holder.nodes(), holder.clock.armedTimers], [[], 0]);
  t.equal(busy.client.counters.leasesLost, 0);
});

rule('a relay that vanishes is replaced by another', async (t, lab) => {
  const { gap, busy } = await lab.work(lab.followers);
  lab.vanish(lab.cluster.node(busy.nodes()[0]!));
  atMost(t, await gap(t), 1_500);
});

rule('a dropped connection is replaced by a direct one', async (t, lab) => {
  const { gap, busy } = await lab.work();
  for (const socket of busy.network.sockets) socket.blackHole(true);
  atMost(t, await gap(t), 1_400);
  t.equal(lab.scene.conditions.relays, 0);
});

rule('a follower that goes silent during a search does not stall it', async (t, lab) => {
  const [follower] = lab.followers;
  const { client, network, nodes } = await lab.connect([follower!]);
  for (const socket of network.sockets) socket.reset();
  await lab.scene.run(500, () => nodes().length === 0);
  const granted = client.acquire('a');
  await lab.scene.run(500, () => nodes().includes(follower!.nodeId));
  await lab.scene.run(20);
  const startMs = lab.nowMs();
  for (const socket of network.sockets) socket.blackHole(true);
  await lab.settled(granted);
  atMost(t, lab.nowMs() - startMs, 2_000);
});

rule('a load balancer that still picks the silent leader is dialled again', async (t, lab) => {
  const { client: unused, network, clock } = await lab.connect();
  await lab.settled(unused.close());
  const picks = [lab.leader, lab.followers[0], lab.leader];
  const nowhere = { write: () => true, close: () => undefined };
  const dial: Dial = ({ host }, events) => {
    if (host !== 'balancer') return nowhere;
    return network.dial({ host, port: (picks.shift() ?? lab.followers[1]!).nodeId }, events);
  };
  const client = await lab.settled(connectWith({ endpoints: ['balancer:1'] }, { clock, dial }));
  const startMs = lab.nowMs();
  lab.vanish(lab.leader);
  const granted = client.acquire('a');
  const electedMs = await electionMs(lab);
  await lab.settled(granted);
  atMost(t, lab.nowMs() - startMs, electedMs + 700);
});

rule('a watch through one node recovers within 3 s, time after time', async (t, lab) => {
  const [listener, other] = [await lab.connect([lab.followers[0]!]), await lab.connect()];
  const watch = listener.client.watch('a')[Symbol.asyncIterator]();
  const nextGrant = async () => {
    while ((await watch.next()).value.type !== 'granted');
  };
  for (let round = 0; round < 3; round += 1) {
    const heard = nextGrant();
    await lab.scene.run(50);
    const startMs = lab.nowMs();
    for (const socket of listener.network.sockets) socket.blackHole(true);
    await lab.settled(Promise.all([heard, other.client.withLock('a', {}, () => undefined)]));
    atMost(t, lab.nowMs() - startMs, 3_000);
  }
});

const HICCUPS: Record<string, (lab: Lab) => unknown> = {
  'a leader that stalls for 250 ms': async ({ cluster, leader, scene }) => {
    cluster.pause(leader);
    await scene.run(250);
    cluster.resume(leader);
  },
  'round trips of 70 ms': ({ scene }) => Object.assign(scene.conditions, { slowLinkUs: 35_000 }),
  'flushes of 50 ms': ({ cluster }) => {
    for (const { disk } of cluster.nodes) disk.fsyncUs = [50_000, 50_000];
  },
};
for (const [name, begin] of Object.entries(HICCUPS)) {
  rule(`no node is dialled because of ${name}`, async (t, lab) => {
    const { gap, busy } = await lab.work();
    const { lastConnectionId } = lab.scene.conditions;
    await begin(lab);
    await gap(t, 1_500);
    busy.clock.stopFor('pause', 1_500_000);
    await gap(t, 2_000);
    t.equal(lab.scene.conditions.lastConnectionId, lastConnectionId);
  });
}

rule('a leader whose answers are always slow gets no pings on top', async (t, lab) => {
  const { client, network } = await lab.connect();
  lab.scene.conditions.slowLinkUs = 100_000;
  const cycle = () => lab.settled(client.withLock('a', {}, () => undefined));
  await cycle();
  const commands: number[] = [];
  for (const socket of network.sockets) {
    const write = socket.write.bind(socket);
    socket.write = (bytes) => {
      const reader = new FrameReader();
      reader.open(bytes, FRAME_HEADER_BYTES, frameBytesAt(bytes, 0, bytes.length));
      while (reader.next()) commands.push(reader.command);
      return write(bytes);
    };
  }
  for (let round = 0; round < 3; round += 1) await cycle();
  t.ok(commands.includes(CommandKind.Acquire));
  t.notOk(commands.includes(CommandKind.Ping));
});

rule('a packet that is lost twice costs no client its connection', async (t, lab) => {
  const { gap, busy, holder } = await lab.work();
  const before = [...busy.network.sockets, ...holder.network.sockets];
  lab.route(lab.leader, lab.scene.world.nowUs + 650_000);
  await gap(t, 2_000);
  const after = [...busy.network.sockets, ...holder.network.sockets];
  t.strictSame(
    after.map((socket) => before.includes(socket)),
    [true, true],
  );
});

for (const fault of ['vanish', 'cut'] as const) {
  rule(`a queued wait recovers within 3 s: ${fault}`, async (t, lab) => {
    const [holder, waiter] = [await lab.connect(), await lab.connect()];
    const lease = await lab.settled(holder.client.acquire('a'));
    const granted = waiter.client.acquire('a', { waitMs: 60_000 });
    await lab.scene.run(50);
    const startMs = lab.nowMs();
    lab[fault](lab.leader);
    await lab.settled(Promise.all([lease.release(), granted]));
    atMost(t, lab.nowMs() - startMs, 3_000);
  });
}

type Client = Awaited<ReturnType<Lab['connect']>>['client'];
async function firstEvent(items: AsyncIterable<{ type?: unknown }>): Promise<void> {
  for await (const { type } of items) if (type !== 'progress') return;
}
const STREAMS: Record<string, (client: Client) => Promise<unknown>> = {
  watch: (client) => firstEvent(client.watch('a')),
  audit: async (client) => {
    for await (const { events } of client.audit({ prefix: 'a' })) if (events.length > 0) return;
  },
  'yield signal': async (client) => {
    const { yieldSignal } = await client.acquire('a');
    await new Promise((resolve) => yieldSignal.addEventListener('abort', resolve));
  },
};
for (const [name, follow] of Object.entries(STREAMS)) {
  for (const fault of ['vanish', 'isolate'] as const) {
    rule(`an idle ${name} recovers within 3 s: ${fault}`, async (t, lab) => {
      const [listener, other] = [await lab.connect(), await lab.connect()];
      const heard = follow(listener.client);
      await lab.scene.run(100);
      const nodeId = listener.nodes().at(-1)!;
      const startMs = lab.nowMs();
      lab[fault](lab.cluster.node(nodeId));
      // The stream tries this one next.
      lab.vanish(lab.cluster.node((nodeId % 5) + 1));
      void other.client.acquire('a', { waitMs: 60_000, askYield: true });
      await lab.settled(heard);
      atMost(t, lab.nowMs() - startMs, 3_000);
    });
  }
}
