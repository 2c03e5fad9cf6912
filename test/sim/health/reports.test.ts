/** What nodes report of slow and reverted disks, and what the membership makes of them. */
import t, { type Test } from 'tap';
import { whyNotReady, whyNotServing } from '../../../src/gateway/http/routes/node-routes.js';
import { OutcomeCode } from '../../../src/schema/errors.js';
import { MembersAction } from '../../../src/schema/events.js';
import type { SimNode } from '../sim-cluster.js';
import { Impaired } from './impaired.js';

function three(t: Test) {
  const site = new Impaired(1, 3, true);
  t.teardown(() => site.cluster.close());
  const [first, second] = site.followers as [SimNode, SimNode];
  return { site, leader: site.leader, first, second };
}

const reasonOf = ({ replica }: SimNode) => whyNotReady(replica!.health());

/** The different reasons that these nodes give within some seconds. */
function reasonsDuring(site: Impaired, seconds: number, ...nodes: SimNode[]): string[] {
  const reasons = new Set<string>();
  for (let step = 0; step < 10 * seconds; step += 1) {
    site.pass(0.1);
    for (const node of nodes) reasons.add(reasonOf(node));
  }
  return [...reasons];
}

t.test(
  'a follower with a slow disk is no spare under light traffic, and stays unready',
  async (t) => {
    const { site, leader, first, second } = three(t);
    const { fsyncUs } = first.disk;
    site.impair(first, 'slow');
    site.pass(3);
    t.equal(first.replica!.verdict().impairment, 'disk_slow');
    t.strictSame(leader.replica!.verdict().quorums, [[leader.nodeId, second.nodeId].sort()]);
    site.pass(6);
    t.strictSame(reasonsDuring(site, 30, first), ['the disk of this node is too slow']);
    t.equal(whyNotServing(first.replica!.health()), '');
    first.disk.fsyncUs = fsyncUs;
    site.pass(18);
    t.strictSame([reasonOf(first), leader.replica!.verdict().quorums!.length], ['', 3]);
  },
);

t.test('a short stall, a pause or low space makes no node unready', async (t) => {
  const { site, first, second } = three(t);
  first.disk.isHeld = true;
  site.world.after(4_000_000, () => Object.assign(first.disk, { isHeld: false }));
  site.impair(second, 'low');
  t.strictSame(reasonsDuring(site, 15, first, second), ['']);
  t.equal(second.replica!.verdict().impairment, 'disk_low');
  first.disk.fsyncUs = [300_000, 300_000];
  site.pass(1);
  site.cluster.pause(first);
  site.pass(8);
  site.cluster.resume(first);
  site.pass(2);
  t.equal(first.replica!.verdict().impairment, null);
});

t.test('slow disks on all nodes leave all of them ready', async (t) => {
  const { site, leader, first, second } = three(t);
  for (const { disk } of [leader, first, second]) disk.fsyncUs = [3_000_000, 3_000_000];
  t.strictSame(reasonsDuring(site, 30, leader, first, second), ['']);
});

for (const seconds of [0, 3]) {
  t.test(`a voter whose disk has hung for ${seconds} s keeps the others members`, async (t) => {
    const { site, first, second } = three(t);
    site.impair(first, 'hung');
    site.pass(seconds);
    const refusal = site.change(MembersAction.Removed, second);
    t.equal(refusal?.[1], OutcomeCode.Conflict);
    t.match(String(refusal), `node ${first.nodeId} has a disk that is too slow or hangs`);
    t.equal(site.change(MembersAction.Removed, first)?.[1], OutcomeCode.Ok);
    t.ok(site.grants());
  });
}

t.test('a dead node is removed although a commit takes longer than an attempt', async (t) => {
  const { site, first, second } = three(t);
  site.impair(first, 'slow');
  site.impair(second, 'down');
  site.pass(10);
  t.equal(reasonOf(first), '', 'every commit needs it');
  t.equal(site.change(MembersAction.Removed, second)?.[1], OutcomeCode.Ok);
});

t.test('beside a low disk, one stall does not make a voter dispensable', async (t) => {
  const { site, first, second } = three(t);
  site.impair(second, 'low');
  first.disk.isHeld = true;
  site.pass(2.5);
  first.disk.isHeld = false;
  t.equal(site.change(MembersAction.Removed, first)?.[1], OutcomeCode.Conflict);
});

t.test('beside a low disk, a leader that has just stepped down is not dispensable', async (t) => {
  const { site, leader, first, second } = three(t);
  leader.disk.fsyncUs = [400_000, 400_000];
  site.impair(second, 'low');
  site.pass(2);
  site.transfer(first);
  t.equal(site.change(MembersAction.Removed, leader)?.[1], OutcomeCode.Conflict);
  t.ok(site.leader === first && site.grants());
});

t.test(
  'a leader whose removal is refused goes on leading, and names the silent node',
  async (t) => {
    const { site, leader, first } = three(t);
    site.impair(first, 'down');
    site.pass(2);
    const reply = site.change(MembersAction.Removed, leader);
    t.equal(reply?.[1], OutcomeCode.Conflict);
    t.match(String(reply), `node ${first.nodeId} does not answer`);
    t.equal(site.leader.nodeId, leader.nodeId);
  },
);

t.test('beside a low disk, a voter is removed whose disk has just begun to hang', async (t) => {
  const { site, first, second } = three(t);
  site.impair(second, 'low');
  site.impair(first, 'hung');
  site.pass(3);
  t.equal(site.change(MembersAction.Removed, first)?.[1], OutcomeCode.Ok);
});

t.test('a voter whose disk hangs after it has confirmed a change no longer counts', async (t) => {
  const site = new Impaired(1, 5, true);
  t.teardown(() => site.cluster.close());
  const [hung, stalled, down, low] = site.followers;
  site.impair(down!, 'down');
  site.impair(low!, 'low');
  site.pass(3);
  site.impair(stalled!, 'hung');
  site.world.after(9_000_000, () => Object.assign(stalled!.disk, { isHeld: false }));
  site.world.after(500_000, () => site.impair(hung!, 'hung'));
  t.equal(site.change(MembersAction.Removed, low!)?.[1], OutcomeCode.Conflict);
  t.ok(site.grants(20));
});

t.test('space counts for as long as the leader grants', async (t) => {
  const { site, leader, first, second } = three(t);
  site.impair(first, 'low');
  site.pass(1);
  first.freeMib = 150;
  site.pass(1);
  site.impair(second, 'low');
  site.pass(1);
  t.ok(site.grants());
  t.strictSame(leader.replica!.verdict().quorums, []);
});

t.test('a slow follower stays ready beside a reverted one', async (t) => {
  const { site, first, second } = three(t);
  site.impair(second, 'reverted');
  site.impair(first, 'slow');
  t.strictSame(reasonsDuring(site, 15, first), ['']);
});

t.test('when every disk is low, a node may still restart or be removed', async (t) => {
  const { site, leader, first, second } = three(t);
  for (const node of [leader, first, second]) site.impair(node, 'low');
  site.pass(1);
  t.notOk(site.grants(1));
  t.equal(leader.replica!.verdict().quorums!.length, 3);
  t.equal(site.change(MembersAction.Removed, first)?.[1], OutcomeCode.Ok);
});

t.test('a leader that only a reverted node follows says so, and its restart helps', async (t) => {
  const { site, leader, first, second } = three(t);
  site.impair(first, 'reverted');
  site.impair(second, 'down');
  const { events } = site.world;
  site.pass(2);
  t.ok(site.world.events - events < 10_000, 'the leader does not probe it without a pause');
  site.cluster.keepBusy(first);
  const stuck = ['this node leads, but too few voters can store entries'];
  t.strictSame(reasonsDuring(site, 0.5, leader), stuck, 'also while that node is busy');
  site.cluster.resume(first);
  t.notOk(site.grants());
  t.equal(leader.replica!.summary().counters['stuck'], 1);
  site.cluster.crash(leader, false);
  site.cluster.start(leader);
  t.ok(site.grants());
});

t.test('a node that has committed more than a reverted leader does not count', async (t) => {
  const { site, leader: newest, first, second } = three(t);
  site.revertTogether([first, second], 30, () => site.cluster.crash(newest));
  t.ok(site.grants());
  site.cluster.start(newest);
  site.pass(5);
  t.equal(newest.replica!.verdict().impairment, 'lost_entries');
  t.match(reasonOf(newest), /or the leader has lost entries/);
  const leader = site.cluster.serving()!;
  t.strictSame(leader.replica!.verdict().quorums, [[first.nodeId, second.nodeId]]);
  site.cluster.crash(leader === first ? second : first);
  t.notOk(site.grants(), 'it acknowledges nothing that it has not stored');
});

t.test('a reverted node that restarts still helps to elect no shorter log', async (t) => {
  const { site, leader, first, second } = three(t);
  site.impair(second, 'down');
  site.impair(first, 'reverted');
  site.pass(2);
  for (const node of [leader, first]) site.cluster.crash(node);
  for (const node of [first, second]) site.cluster.start(node);
  site.pass(10);
  t.equal(first.replica!.health().hasLostEntries, true);
  t.equal(site.cluster.serving()?.nodeId, undefined, 'both lack committed entries');
  site.cluster.start(leader);
  t.ok(site.grants(10));
  site.pass(1);
  t.equal(first.replica!.health().hasLostEntries, false);
});
