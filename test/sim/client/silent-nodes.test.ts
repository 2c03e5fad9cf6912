/** The shipped client and five real replicas in virtual time, while machines and routes vanish. */
import t, { type Test } from 'tap';
import { connectWith } from '../../../src/client/connect.js';
import { sized } from '../../repo/size.js';
import type { SimNode } from '../sim-cluster.js';
import { ProcessNetwork } from './network.js';
import { drawClientPlan } from './plan.js';
import { SHIPPED } from './run.js';
import { Scene } from './scene.js';

const FOR_EVER_US = 3_600_000_000;
const SEEDS = sized([1], [1, 2, 3, 4, 5, 6]);

async function labOf(seed: number) {
  const calm = { cluster: { nodes: 5 }, delayUs: [400, 600], lostAnswerShare: 0 } as const;
  const scene = new Scene(
    seed,
    (_, world) => ({ ...drawClientPlan(4, world), ...calm }),
    SHIPPED.rule,
  );
  const { cluster, world } = scene;
  await scene.run(1_500);
  const leader = cluster.serving()!;
  const networks: ProcessNetwork[] = [];
  const nowMs = () => world.nowUs / 1_000;
  const settled = async <T>(promise: Promise<T>): Promise<T> => {
    let isDone = false;
    void Promise.allSettled([promise]).then(() => {
      isDone = true;
    });
    if (!(await scene.run(30_000, () => isDone))) throw new Error('it hangs');
    return promise;
  };
  const route = (node: SimNode, untilUs: number, of = networks) => {
    const held = { requestsHeldUntilUs: untilUs, answersHeldUntilUs: untilUs };
    for (const { routes } of of) Object.assign(routes[node.nodeId - 1]!, held);
  };
  const isolate = ({ nodeId }: SimNode) => {
    for (const other of cluster.nodes) {
      cluster.network.cutLink(nodeId, other.nodeId);
      cluster.network.cutLink(other.nodeId, nodeId);
    }
  };
  const connect = async (reachable: readonly SimNode[] = cluster.nodes) => {
    const clock = scene.newProcess();
    const network = new ProcessNetwork(cluster, clock, scene.conditions);
    networks.push(network);
    for (const node of cluster.nodes)
      if (!reachable.includes(node)) route(node, FOR_EVER_US, [network]);
    const endpoints = reachable.map(({ nodeId }) => `sim:${nodeId}`);
    const client = await settled(connectWith({ endpoints }, { clock, dial: network.dial }));
    return {
      client,
      clock,
      network,
      nodes: () => [...network.sockets].map(({ node }) => node.nodeId),
    };
  };
  /** One client takes a lock every 20 ms, and another only holds a lease of 3 s. */
  const work = async (reachable?: readonly SimNode[]) => {
    const [busy, holder] = [await connect(reachable), await connect(reachable)];
    const lease = await settled(holder.client.acquire('held', { ttlMs: 3_000 }));
    let [lastMs, gapMs] = [nowMs(), 0];
    void (async () => {
      for (;;) {
        await busy.client.withLock('busy', {}, () => undefined);
        [lastMs, gapMs] = [nowMs(), Math.max(gapMs, nowMs() - lastMs)];
        await busy.clock.sleep(20);
      }
    })();
    await scene.run(world.between(100, 1_000));
    const gap = async (t: Test, forMs = 3_500) => {
      await scene.run(forMs);
      t.notOk(lease.signal.aborted, 'the lease is kept');
      return Math.round(Math.max(gapMs, nowMs() - lastMs));
    };
    return { busy, holder, gap };
  };
  const cut = (node: SimNode) => route(node, FOR_EVER_US);
  const vanish = (...nodes: SimNode[]) => {
    nodes.forEach(cut);
    nodes.forEach(isolate);
  };
  const followers = cluster.nodes.filter((node) => node !== leader);
  const relays = () => cluster.nodes.reduce((sum, node) => sum + node.replica!.relays.openCount, 0);
  return {
    scene,
    cluster,
    leader,
    followers,
    nowMs,
    settled,
    route,
    isolate,
    cut,
    vanish,
    connect,
    work,
    relays,
  };
}
type Lab = Awaited<ReturnType<typeof labOf>>;

function rule(name: string, check: (t: Test, lab: Lab) => Promise<unknown>): void {
  t.test(name, async (t) => {
    for (const seed of SEEDS) {
      const lab = await labOf(seed);
      await check(t, lab);
      t.strictSame(lab.cluster.problems, []);
    }
  });
}

function atMost(t: Test, ms: number, boundMs: number): void {
  t.ok(ms <= boundMs, `${Math.round(ms)} ms are at most ${Math.round(boundMs)}`);
}

async function electionMs({ scene, cluster, leader, nowMs }: Lab): Promise<number> {
  const startMs = nowMs();
  await scene.run(5_000, () =>
    cluster.nodes.some((node) => node !== leader && node.replica?.isServing),
  );
  return nowMs() - startMs;
}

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
