/** A node that has committed more than its leader has. */
import t, { type Test } from 'tap';
import { whyNotServing } from '../../../src/gateway/http/routes/node-routes.js';
import { CommandKind, Commands } from '../../../src/schema/commands.js';
import { OutcomeCode } from '../../../src/schema/errors.js';
import { MembersAction } from '../../../src/schema/events.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { SimClient } from '../sim-client.js';
import type { SimNode } from '../sim-cluster.js';
import { Impaired } from './impaired.js';

function three(t: Test, keepsLog: boolean) {
  const site = new Impaired(1, 3, keepsLog);
  t.teardown(() => site.cluster.close());
  const [first, second] = site.followers as [SimNode, SimNode];
  return { site, newest: site.leader, first, second };
}

function read(site: Impaired, node: SimNode, name: string) {
  const client = new SimClient(site.cluster, 2);
  client.connect(node);
  const asked = client.send(operationOf(Commands.Get, { name }));
  site.pass(1);
  return client.replyTo(asked);
}

t.test('it answers no linearizable read from its own history', async (t) => {
  const { site, newest, first, second } = three(t, true);
  site.revertTogether([first, second], 30, () => site.cluster.crash(newest));
  t.ok(site.grants());
  site.cluster.start(newest);
  site.pass(3);
  t.ok(newest.replica!.health().hasLostEntries);
  const request = [CommandKind.Acquire, 'x', null, null, null, 'x', 60_000];
  t.equal(site.send(request, 1)?.[1], OutcomeCode.Ok);
  t.equal(read(site, site.leader, 'x')?.[1], OutcomeCode.Ok);
  t.not(read(site, newest, 'x')?.[1], OutcomeCode.Ok);
});

t.test('it keeps the only record of the forgotten grants', async (t) => {
  const { site, newest, first, second } = three(t, false);
  site.revertTogether([first, second], 30, () => site.cluster.crash(newest));
  t.ok(site.grants());
  site.cluster.start(newest);
  site.pass(2);
  t.ok(newest.replica!.health().hasLostEntries);
  const { appliedIndex } = newest.parts!;
  site.pass(90);
  t.equal(newest.parts!.appliedIndex, appliedIndex, 'no snapshot of the leader replaces it');
  site.cluster.crash(newest, false);
  site.cluster.start(newest);
  site.pass(3);
  t.ok(newest.replica!.health().hasLostEntries, 'a restart does not end the report');
});

t.test('it is sound again if it is elected, because nothing was forgotten', async (t) => {
  const { site, newest, first, second } = three(t, true);
  const { cluster } = site;
  site.revertTogether([first, second], 30, () => cluster.crash(newest));
  site.pass(10, () => first.ledTerm + second.ledTerm > 0);
  const [elected, voter] = first.ledTerm > 0 ? [first, second] : [second, first];
  cluster.crash(voter);
  cluster.start(newest);
  site.pass(2, () => newest.replica!.health().hasLostEntries === true);
  cluster.crash(elected);
  cluster.start(voter);
  t.ok(site.grants(10));
  cluster.start(elected);
  site.pass(30);
  t.equal(site.leader.nodeId, newest.nodeId);
  t.equal(whyNotServing(newest.replica!.health()), '');
});

t.test('it can be replaced', async (t) => {
  const { site, newest, first, second } = three(t, true);
  site.revertTogether([first, second], 30, () => site.cluster.crash(newest));
  t.ok(site.grants());
  site.cluster.start(newest);
  site.pass(3);
  for (const action of [MembersAction.Removed, MembersAction.Added, MembersAction.Promoted]) {
    t.equal(site.change(action, newest)?.[1], OutcomeCode.Ok);
    site.pass(0.1);
    site.cluster.members.letIn();
  }
  t.equal(newest.replica!.health().hasLostEntries, false);
});
