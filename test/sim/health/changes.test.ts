/** Which promotions and removals a leader allows, and on which evidence. */
import t, { type Test } from 'tap';
import type { ReplicaState } from '../../../src/replica/state.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode, OutcomeCode } from '../../../src/schema/errors.js';
import { MembersAction } from '../../../src/schema/events.js';
import type { SimNode } from '../sim-cluster.js';
import { Impaired } from './impaired.js';

const { Added, Promoted, Removed } = MembersAction;

function build(t: Test, size = 3) {
  const site = new Impaired(1, size, true);
  t.teardown(() => site.cluster.close());
  const [first, second, third] = site.followers as [SimNode, SimNode, SimNode];
  return { site, first, second, third, learner: site.cluster.node(size + 1) };
}

t.test('a learner that has never run is not promoted', async (t) => {
  const { site, learner } = build(t);
  site.change(Added, learner);
  const refusal = site.change(Promoted, learner);
  t.equal(refusal?.[1], OutcomeCode.Conflict);
  t.match(String(refusal), `node ${learner.nodeId} `);
  site.cluster.members.letIn();
  site.pass(1);
  t.equal(site.change(Promoted, learner)?.[1], OutcomeCode.Ok);
});

for (const kind of ['down', 'hung'] as const) {
  t.test(`a learner that had caught up is not promoted once it is ${kind}`, async (t) => {
    const { site, learner } = build(t);
    site.change(Added, learner);
    site.pass(0.2);
    site.cluster.members.letIn();
    site.pass(1);
    site.impair(learner, kind);
    t.equal(site.change(Promoted, learner)?.[1], OutcomeCode.Conflict);
  });
}

t.test('a low disk is not removed while it keeps the cluster quick', async (t) => {
  const { site, first: slow, second: low } = build(t);
  site.impair(slow, 'slow');
  site.impair(low, 'low');
  site.pass(10);
  t.equal(site.change(Removed, low)?.[1], OutcomeCode.Conflict);
  t.ok(site.grants());
  t.equal(site.change(Removed, slow)?.[1], OutcomeCode.Ok, 'the slow one may go');
});

t.test('a low disk is removed if the cluster is slow with it too', async (t) => {
  const { site, first: low, second, third } = build(t, 4);
  for (const node of [second, third]) site.impair(node, 'slow');
  site.impair(low, 'low');
  site.pass(10);
  t.equal(site.change(Removed, low)?.[1], OutcomeCode.Ok);
});

/**
 * A removal times out, because a voter stores its entry late. That voter's disk then hangs, and
 * after `seconds` a removal is asked for once more. Returns whether the leader proposed it.
 */
function isProposedAgain(t: Test, seconds: number, isSameNode: boolean): boolean {
  const { site, first, second, third } = build(t, 4);
  const others = isSameNode ? [second, third] : [first, second, third];
  const remove = ({ nodeId }: SimNode) =>
    site.send([CommandKind.Member, Removed, nodeId, null, null, null, null, 'test', 'a test'], 0.1);
  for (const { disk } of others) disk.fsyncUs = [200_000, 200_000];
  t.equal(remove(first)?.[1], ErrorCode.Overloaded);
  site.pass(seconds);
  for (const node of others) site.impair(node, 'hung');
  const { raft }: ReplicaState = Reflect.get(site.leader.replica!, 'state');
  const { lastIndex } = raft;
  remove(isSameNode ? first : second);
  return raft.membershipIndex > lastIndex;
}

t.test('only a prompt retry of the same change relies on the earlier check', async (t) => {
  t.ok(isProposedAgain(t, 0.7, true), 'it goes on where it had stopped');
  t.notOk(isProposedAgain(t, 2, true), 'a late retry needs a new entry');
  t.notOk(isProposedAgain(t, 0.7, false), 'and so does another change');
});
