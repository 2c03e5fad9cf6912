/** Five real replicas and shipped clients in virtual time, for tests that script their faults. */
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
export type Lab = Awaited<ReturnType<typeof labOf>>;

export function rule(name: string, check: (t: Test, lab: Lab) => Promise<unknown>): void {
  t.test(name, async (t) => {
    for (const seed of SEEDS) {
      const lab = await labOf(seed);
      await check(t, lab);
      t.strictSame(lab.cluster.problems, []);
    }
  });
}

export function atMost(t: Test, ms: number, boundMs: number): void {
  t.ok(ms <= boundMs, `${Math.round(ms)} ms are at most ${Math.round(boundMs)}`);
}

export async function electionMs({ scene, cluster, leader, nowMs }: Lab): Promise<number> {
  const startMs = nowMs();
  await scene.run(5_000, () =>
    cluster.nodes.some((node) => node !== leader && node.replica?.isServing),
  );
  return nowMs() - startMs;
}
