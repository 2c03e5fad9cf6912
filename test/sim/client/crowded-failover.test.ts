/** Shipped clients and five replicas in virtual time, under a quota with one place to spare. */
import type { Test } from 'tap';
import { sized } from '../../repo/size.js';
import type { SimNode } from '../sim-cluster.js';
import type { SimSocket } from './network.js';
import { atMost, electionMs, type Lab, rule } from './network-lab.js';

const COUNT = sized(4, 12);

async function setQuota(lab: Lab, limits: object): Promise<void> {
  const { client } = await lab.connect();
  const why = { actor: 'test', reason: 'a test' };
  await lab.settled(client.quotas.set({ scope: 'principal', subject: '*' }, limits, why));
  await lab.settled(client.close());
}

/** Each client holds a lease of 10 s, and takes a lock four times a second. */
async function crowd(lab: Lab, reachable?: readonly SimNode[]) {
  await setQuota(lab, { connections: COUNT + 1 });
  const members: Awaited<ReturnType<Lab['connect']>>[] = [];
  const leases: { signal: AbortSignal }[] = [];
  const doneAtMs: number[] = [];
  let gapMs = 0;
  for (let at = 0; at < COUNT; at += 1) {
    const member = await lab.connect(reachable);
    const { client, clock } = member;
    members.push(member);
    leases.push(await lab.settled(client.acquire(`held/${at}`, { ttlMs: 10_000 })));
    doneAtMs.push(lab.nowMs());
    void (async () => {
      for (;;) {
        await client.withLock(`busy/${at}`, { deadlineMs: 60_000 }, () => undefined);
        gapMs = Math.max(gapMs, lab.nowMs() - doneAtMs[at]!);
        doneAtMs[at] = lab.nowMs();
        await clock.sleep(250);
      }
    })();
  }
  await lab.scene.run(300);
  const gap = async (t: Test, forMs = 3_500) => {
    await lab.scene.run(forMs);
    t.equal(leases.filter(({ signal }) => signal.aborted).length, 0, 'every lease is kept');
    const counts = members.map(({ nodes, network }) => {
      return nodes().filter((id) => network.routes[id - 1]!.requestsHeldUntilUs === 0).length;
    });
    t.strictSame(counts, Array(COUNT).fill(1), 'each client has one connection');
    return Math.max(gapMs, lab.nowMs() - Math.min(...doneAtMs));
  };
  return { members, gap };
}

const FAILURES: Record<string, (lab: Lab) => void> = {
  'is killed': ({ cluster, leader }) => cluster.crash(leader),
  vanishes: ({ vanish, leader }) => vanish(leader),
};
for (const [name, fail] of Object.entries(FAILURES)) {
  rule(`under a quota, all clients follow the election when the leader ${name}`, async (t, lab) => {
    const { gap } = await crowd(lab);
    fail(lab);
    const electedMs = await electionMs(lab);
    atMost(t, await gap(t), electedMs + 1_200);
  });
}

rule('under a quota, all relayed clients follow the election', async (t, lab) => {
  const { gap } = await crowd(lab, [lab.followers[0]!]);
  lab.vanish(lab.leader);
  const electedMs = await electionMs(lab);
  atMost(t, await gap(t), electedMs + 1_200);
});

rule('after ten elections, a client has one connection', async (t, lab) => {
  const { gap } = await crowd(lab);
  for (let round = 0; round < 10; round += 1) {
    const leader = lab.cluster.serving()!;
    if (round % 2 === 0) lab.cluster.crash(leader);
    else lab.cluster.pause(leader);
    await electionMs({ ...lab, leader });
    if (round % 2 === 0) lab.cluster.start(leader);
    else lab.cluster.resume(leader);
    await lab.scene.run(700);
  }
  await gap(t, 2_000);
});

rule('the relays of a frozen follower make room for their clients', async (t, lab) => {
  const [frozen, other] = lab.followers as [SimNode, SimNode];
  const { gap, members } = await crowd(lab, [frozen]);
  for (const { network } of members) lab.route(other, 0, [network]);
  lab.cluster.pause(frozen);
  atMost(t, await gap(t), 2_500);
});

const DROPS: Record<string, (socket: SimSocket) => void> = {
  dropped: (socket) => socket.blackHole(true),
  reset: (socket) => socket.resetClient(),
};
for (const [name, drop] of Object.entries(DROPS)) {
  for (const route of ['connections', 'relays']) {
    rule(`${route} that a NAT has ${name} make room for their clients`, async (t, lab) => {
      const { gap, members } = await crowd(
        lab,
        route === 'relays' ? [lab.followers[0]!] : undefined,
      );
      for (const { network } of members) for (const socket of [...network.sockets]) drop(socket);
      atMost(t, await gap(t), 2_400);
      await t.resolves(lab.connect(), 'the spare place is free again');
    });
  }
}

rule('a leader that stalls closes no connection that its client still uses', async (t, lab) => {
  const { gap, members } = await crowd(lab);
  const sockets = () => members.flatMap(({ network }) => [...network.sockets]);
  const before = sockets();
  // Nobody is elected while all nodes stall.
  for (const node of lab.cluster.nodes) lab.cluster.pause(node);
  await lab.scene.run(1_500);
  lab.cluster.resume(lab.leader);
  await lab.scene.run(5);
  for (const node of lab.followers) lab.cluster.resume(node);
  await gap(t, 1_000);
  t.equal(lab.cluster.serving(), lab.leader);
  t.equal(sockets().filter((socket) => before.includes(socket)).length, COUNT);
});

rule('a watch that a NAT has dropped makes room for its successor', async (t, lab) => {
  const [listener, other] = [await lab.connect([lab.leader]), await lab.connect()];
  await setQuota(lab, { watches: 1 });
  const heard = (async () => {
    for await (const { type } of listener.client.watch('a')) if (type === 'granted') return;
  })();
  await lab.scene.run(50);
  const startMs = lab.nowMs();
  for (const socket of listener.network.sockets) socket.blackHole(true);
  await lab.settled(Promise.all([heard, other.client.acquire('a')]));
  atMost(t, lab.nowMs() - startMs, 3_000);
});

rule('a client says why a full leader or follower refuses it', async (t, lab) => {
  await setQuota(lab, { connections: 2 });
  for (let count = 0; count < 2; count += 1) await lab.connect([lab.followers[0]!]);
  await t.rejects(lab.connect([lab.followers[0]!]), /limit of 2 connections/);
  await t.rejects(lab.connect(), { code: 'LIMIT' });
});
