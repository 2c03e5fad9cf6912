/** With shards, a tenant's disabled names leave room in every shard's table and journal. */
import t from 'tap';
import { SYNC_JOURNAL_MAX } from '../../../../src/replica/limits.js';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { type Caller, outcomeOf, tally, times } from '../access/lone-leader.js';
import { linked, type Shard } from './linked-shards.js';

const WHY = { actor: 'test', reason: 'a test' };
const BURST = 256;

function withTenants() {
  const { shards, main, s1 } = linked();
  main.change(Commands.RoleGrant, { subject: 'app', verbs: 'disable' });
  const [noisy, quiet] = ['noisy', 'quiet'].map((name) => main.principal(name, 'app', name));
  shards.pass();
  return { shards, main, s1, noisy: noisy as string, quiet: quiet as string };
}

function disable(shard: Shard, name: string) {
  return operationOf(Commands.Disable, { name, ...WHY }, { request: shard.id() });
}

/** Returns how many of 200 new names the caller could disable. */
function flood(shard: Shard, caller: Caller): number {
  const replies = caller.burst(times(200, () => disable(shard, `${shard.number}/${shard.id()}`)));
  return tally(replies)['OK'] ?? 0;
}

t.test('names that a tenant has disabled in one shard count for it in the others', async (t) => {
  const { shards, main, s1, noisy, quiet } = withTenants();
  let granted = 0;
  for (let round = 0; round < 8; round += 1) {
    const shard = round % 2 === 0 ? main : s1;
    granted += flood(shard, shard.as(noisy));
    shards.pass(2_000);
  }
  t.ok(granted >= 160 && granted <= 168, `${granted} names, of a share of 168`);
  for (const shard of [main, s1]) t.ok(flood(shard, shard.as(quiet)) > 10);
});

t.test('a tenant cannot take its share in each of two shards that are cut apart', async (t) => {
  const { shards, main, s1, noisy, quiet } = withTenants();
  main.isCut = true;
  for (const shard of [main, s1, main, s1]) flood(shard, shard.as(noisy));
  main.isCut = false;
  shards.pass();
  t.equal(main.machine.counts.disabled, 168);
  t.equal(outcomeOf(main.as(quiet).call(disable(main, 'quiet'))), 'OK');
  t.equal(outcomeOf(main.root.call(disable(main, 'operator'))), 'OK');
});

t.test('a loop of disable and enable does not fill the journal', async (t) => {
  const { shards, main, s1, noisy, quiet } = withTenants();
  main.isCut = true;
  const caller = main.as(noisy);
  const enable = () => operationOf(Commands.Enable, { name: 'x', ...WHY }, { request: main.id() });
  let last = '';
  for (let sent = 0; sent <= SYNC_JOURNAL_MAX; sent += BURST) {
    const loop = times(BURST, (at) => (at % 2 === 0 ? disable(main, 'x') : enable()));
    last = outcomeOf(caller.burst(loop).at(-1)!);
  }
  t.equal(last, 'LIMIT changes');
  t.equal(main.machine.access.all('change').size < 800, true);
  t.equal(
    outcomeOf(main.ask(Commands.QuotaSet, { scope: 'lock', subject: 'a', rateMax: 1 })),
    'OK',
  );
  for (const row of [Commands.Disable, Commands.Enable]) {
    t.equal(outcomeOf(main.ask(row, { name: 'quiet' }, main.as(quiet))), 'OK');
  }
  main.isCut = false;
  shards.pass();
  t.strictSame(s1.config, main.config);
  t.equal(outcomeOf(caller.call(enable())), 'OK');
});
