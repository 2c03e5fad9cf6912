/** Clones of a shard's machines must not take its place in the layout of the originals. */
import t from 'tap';
import { answerOf } from '../../../../src/replica/sync/sync-answers.js';
import { encodeMessage, requestToMember } from '../../../../src/replica/sync/sync-messages.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { linked, Shard } from './linked-shards.js';

function place(shard: Shard): void {
  const withAddresses = (member: object) => ({ ...member, client: shard.address });
  Object.assign(shard.state.options, { withAddresses });
}

function production() {
  const { shards, main, s1 } = linked();
  shards.hasCertificates = true;
  for (const shard of shards.all) place(shard);
  shards.pass(1_000);
  const clone = (original: Shard): Shard => {
    const copy = new Shard(original.number);
    const term = original.state.raft.term;
    const { nowUs, rootToken, number, log } = original;
    copy.log.splice(0, copy.log.length, ...log);
    Object.assign(copy, { term, nowUs, rootToken, ids: 1e6, address: `clone:${number + 1}` });
    copy.restart();
    place(copy);
    shards.all.push(copy);
    shards.link(copy);
    return copy;
  };
  return { shards, main, s1, clone };
}

function layoutAt({ machine }: Shard): string {
  return machine.shards.shards.map(({ addresses }) => addresses).join(' ');
}

t.test('clones stay out, also in a later outage of their originals', async (t) => {
  const { shards, main, s1, clone } = production();
  const copies = [clone(main), clone(s1)];
  const token = copies[1]!.principal('tester', 'admin');
  shards.pass();
  s1.isCut = true;
  shards.pass();
  t.strictSame([main, s1].map(layoutAt), ['host:1 host:2', 'host:1 host:2']);
  t.notOk(main.accepts(token));
  for (const { warnings } of [main, s1]) t.match(warnings.join(), /a copy of this shard runs/);
  for (const { warnings } of copies) t.match(warnings.join(), /its original runs at host:/);
  const [link] = copies[1]!.replica.syncStatus().peers;
  matchExactly(t, link, { answers: false });
  t.match(link?.fault, /this shard is a copy/);
});

t.test(
  'a later leader of a known clone stays out, until the operator sets addresses',
  async (t) => {
    const { shards, main, s1, clone } = production();
    const copy = clone(s1);
    shards.pass(1_000);
    s1.isCut = true;
    copy.restart();
    place(copy);
    shards.pass();
    t.equal(layoutAt(main), 'host:1 host:2');
    copy.learn({ ...copy.record, version: 1 });
    shards.pass();
    t.equal(layoutAt(main), 'host:1 clone:2');
    matchExactly(t, copy.replica.syncStatus().peers[0], { answers: true });
  },
);

t.test('a clone that began without a route is ignored, and then finds its original', async (t) => {
  const { shards, main, s1, clone } = production();
  const copy = clone(s1);
  copy.isCut = true;
  shards.pass(1_000);
  copy.isCut = false;
  shards.pass();
  t.strictSame([copy, main].map(layoutAt), ['host:1 clone:2', 'host:1 host:2']);
  t.match(main.warnings.join(), /ignored new addresses of the shard s1/);
  s1.isCut = true;
  shards.pass();
  t.equal(layoutAt(main), 'host:1 host:2');
});

t.test('a leader that the asker does not list is an original, whatever its id', async (t) => {
  const { s1 } = production();
  const isOriginal = (members: string[]): unknown => {
    const asker = { nodeId: 2, address: 'clone:2', members };
    const request = encodeMessage({ ...requestToMember(s1.machine.clusterId), asker });
    return Object(answerOf(s1.state, request)).isOriginal;
  };
  t.equal(isOriginal(['clone:1', 'clone:2']), true);
  t.equal(isOriginal([s1.address, 'clone:2']), undefined, 'it may be the asker’s successor');
});

t.test('a shard that has really moved is followed', async (t) => {
  const { shards, main, s1, clone } = production();
  s1.isCut = true;
  const moved = clone(s1);
  const token = moved.principal('ann');
  shards.pass();
  t.equal(layoutAt(main), 'host:1 clone:2');
  t.ok(main.accepts(token));
  t.strictSame(moved.warnings, []);
});

t.test('a node that its former address still leads to is no copy of itself', async (t) => {
  const { shards, main, s1 } = production();
  [s1.alias, s1.address] = [s1.address, 'renamed:2'];
  s1.restart();
  place(s1);
  shards.pass();
  t.equal(layoutAt(main), 'host:1 renamed:2');
  t.strictSame(s1.warnings, []);
});
