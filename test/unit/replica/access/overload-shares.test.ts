/** A tenant that overloads the leader causes no refusal for a tenant that asks for little. */
import t from 'tap';
import { THROTTLE_BYTES_PER_S_LEAST } from '../../../../src/replica/limits.js';
import { Phase } from '../../../../src/replica/snapshot/compaction-state.js';
import { Commands } from '../../../../src/schema/commands.js';
import { type Caller, LoneLeader, tally, times } from './lone-leader.js';

const metadata = new Uint8Array(1_000);

function tenantsOf(node: LoneLeader, count = 2): Caller[] {
  return times(count, (at) => node.connect(node.principal(`t${at}`, 'app', `t${at}`)));
}

const outcomesOf = (caller: Caller) => tally([...caller.replies.values()].slice(1));

/** A leader whose snapshot is as far behind as it can be. */
function lagging(node: LoneLeader): void {
  const { compaction } = node.replica['state'];
  compaction.phase = Phase.Making;
  compaction.onApplied(512 << 20);
  node.pass(50);
}

t.test('while the leader sheds work', async (t) => {
  const node = new LoneLeader().enable();
  const [noisy, quiet] = tenantsOf(node) as [Caller, Caller];
  node.replica['state'].shedder.limit = 1_000;
  noisy.send(times(1_000, () => node.acquire(node.id())));
  noisy.send(times(10, () => node.acquire(node.id())));
  quiet.send(times(10, () => node.acquire(node.id())));
  node.pass(100);
  t.same(outcomesOf(noisy), { OK: 1_000, OVERLOADED: 10 });
  t.same(outcomesOf(quiet), { OK: 10 });
});

for (const hasQuota of [false, true]) {
  t.test(`while compaction lags, ${hasQuota ? 'with' : 'without'} a quota`, async (t) => {
    const node = new LoneLeader().enable();
    const [noisy, quiet] = tenantsOf(node) as [Caller, Caller];
    if (hasQuota) node.change(Commands.QuotaSet, { scope: 'tenant', subject: 't0', leasesMax: 1 });
    lagging(node);
    for (let round = 0; round < 40; round += 1) {
      noisy.send(times(45, () => node.acquire(node.id(), { metadata })));
      quiet.send([node.acquire(node.id())]);
      node.pass(100);
    }
    node.pass(2_500);
    t.same(outcomesOf(quiet), { OK: 40 });
    t.equal('OVERLOADED' in outcomesOf(noisy), !hasQuota, 'a refused request uses up no bytes');
  });
}

t.test('many tenants together stay near the rate of a lagging compaction', async (t) => {
  const node = new LoneLeader().enable();
  const tenants = tenantsOf(node, 40);
  lagging(node);
  for (let round = 0; round < 20; round += 1) {
    for (const each of tenants) each.send(times(3, () => node.acquire(node.id(), { metadata })));
    node.pass(200);
  }
  node.pass(2_500);
  const granted = tenants.reduce((sum, each) => sum + (outcomesOf(each)['OK'] ?? 0), 0);
  t.ok(granted * metadata.length <= 6 * THROTTLE_BYTES_PER_S_LEAST, `${granted} in 4 s`);
});
