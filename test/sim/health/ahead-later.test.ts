/** A node that is ahead, once the leader's log has grown past its commit index. */
import t, { type Test } from 'tap';
import { Commands } from '../../../src/schema/commands.js';
import { OutcomeCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { SimClient } from '../sim-client.js';
import type { SimNode } from '../sim-cluster.js';
import { Impaired } from './impaired.js';

const acquire = (owner: string) =>
  operationOf(Commands.Acquire, { name: 'x', owner, ttlMs: 600_000 }, { request: owner });
const reports = (node: SimNode) => node.replica!.health().hasLostEntries;

function three(t: Test, keepsLog: boolean): Impaired {
  const site = new Impaired(1, 3, keepsLog);
  t.teardown(() => site.cluster.close());
  return site;
}

/** Undefined if the node answers no read. */
function holderAt(site: Impaired, node: SimNode) {
  const client = new SimClient(site.cluster, 2);
  client.connect(node);
  const asked = client.send(operationOf(Commands.Get, { name: 'x' }));
  site.pass(1);
  return /"owner":"(\w+)"/.exec(JSON.stringify(client.replyTo(asked) ?? null))?.[1];
}

for (const hadElection of [false, true]) {
  t.test(`the forgotten history has ${hadElection ? 'an' : 'no'} election`, async (t) => {
    const site = three(t, true);
    const { cluster, world } = site;
    const newest = hadElection ? site.followers[0]! : site.leader;
    const others = cluster.nodes.slice(0, 3).filter((node) => node !== newest);
    if (hadElection) world.after(1e6, () => site.leader.parts!.raft.transfer(newest.nodeId));
    world.after(5e6, () => {
      const client = new SimClient(cluster, 3);
      client.connect(newest);
      client.send(acquire('forgotten'));
    });
    site.revertTogether(others, 30, () => cluster.crash(newest));
    t.ok(site.grants());
    t.equal(site.send(acquire('present'), 1)?.[1], OutcomeCode.Ok);
    cluster.start(newest);
    site.pass(3);
    t.ok(reports(newest), 'it reports the loss');
    site.pass(60);
    site.transfer(others.find((node) => node !== site.leader)!);
    site.pass(3);
    t.ok(reports(newest), 'it still does under the next leader');
    t.equal(holderAt(site, site.leader), 'present');
    t.not(holderAt(site, newest), 'forgotten', 'no linearizable read names the other holder');
  });
}

t.test('it keeps its record through a restart under the next leader', async (t) => {
  const site = three(t, false);
  const { cluster, leader: newest, followers } = site;
  site.revertTogether(followers, 30, () => cluster.crash(newest));
  t.ok(site.grants());
  cluster.start(newest);
  site.pass(2);
  t.ok(reports(newest));
  const { appliedIndex } = newest.parts!;
  site.pass(90);
  site.transfer(followers.find((node) => node !== site.leader)!);
  cluster.crash(newest, false);
  cluster.start(newest);
  site.pass(5);
  t.ok(reports(newest), 'a restart does not end the report');
  t.ok(newest.parts!.appliedIndex <= appliedIndex, 'no snapshot of the leader replaces its log');
});
