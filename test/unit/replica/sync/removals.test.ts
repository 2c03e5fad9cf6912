/** From feature level 12, a name that is used again has nothing of the record that was removed. */
import t from 'tap';
import { newToken, tokenIdOf } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import { linked } from './linked-shards.js';
import { REMOVALS, reviveGrants } from './revived-grants.js';

for (const [name, removal] of Object.entries(REMOVALS)) {
  t.test(`a removed ${name} gets no grant back that was discarded at the time`, async (t) => {
    for (const isEarly of [false, true]) {
      const { shards, main, s1, expected, discarded } = reviveGrants(removal, [12, 12], isEarly);
      t.equal(discarded, removal.grants.length, 's1 had discarded the grants');
      t.strictSame([main.config, s1.config], [expected, expected]);
      t.strictSame(s1.replica.syncStatus().conflicts, [], 'no conflict is left');
      if (isEarly) continue;
      shards.pass(70_000);
      t.strictSame([main.journalSize, s1.journalSize], [0, 0]);
      t.strictSame([main.config, s1.config], [expected, expected], 'also without the journal');
    }
  });
}

t.test('until every shard has level 12, all follow the rules of level 11', async (t) => {
  const configsAt = (...levels: number[]): string[][] =>
    reviveGrants(REMOVALS.principal, levels, true).shards.all.map(({ config }) => config);
  const [old] = configsAt(11, 11);
  t.strictNotSame(old, configsAt(12, 12)[0]);
  t.strictSame([...configsAt(11, 12), ...configsAt(12, 11)], [old, old, old, old]);
});

t.test('an operator can take away what level 11 has brought back', async (t) => {
  const undoing = {
    principal: [
      [Commands.PrincipalSet, { subject: 'bob', roles: '', login: 'token' }],
      [Commands.TokenRevoke, { subject: tokenIdOf('the token of bob') }],
      [Commands.BindingRemove, REMOVALS.principal.grants[2]![1]],
    ],
    issuer: [[Commands.BindingRemove, REMOVALS.issuer.grants[0]![1]]],
  } as const;
  for (const name of ['principal', 'issuer'] as const) {
    const { shards, main, s1, expected } = reviveGrants(REMOVALS[name], [11, 11]);
    for (const shard of shards.all) shard.restart(12);
    shards.pass();
    t.strictNotSame(s1.config, expected, 'the upgrade takes nothing away');
    for (const [command, fields] of undoing[name]) s1.change(command, fields);
    shards.pass();
    t.strictSame([main.config, s1.config], [expected, expected]);
  }
});

t.test('a name that is used again can get the same grants anew', async (t) => {
  const { shards, main, s1 } = reviveGrants(REMOVALS.role, [12, 12]);
  for (const [command, fields] of REMOVALS.role.grants) main.change(command, fields);
  const granted = main.config;
  shards.pass();
  t.strictSame(s1.config, granted);
  t.strictSame(s1.machine.access.get('principal', 'eve')?.roles, ['jobs']);
});

t.test('a removal discards what a role authorised, even by a rule out of effect', async (t) => {
  const { shards, main, s1 } = linked();
  const [ann, eve] = [main.principal('ann', 'admin'), main.principal('eve', '')];
  main.change(Commands.RoleGrant, { subject: 'jobs', verbs: 'lock' });
  shards.pass();
  s1.isUnreachable = true;
  shards.pass(100);
  main.ask(Commands.RoleGrant, { subject: 'jobs', verbs: 'auth' }, main.as(ann));
  main.ask(Commands.PrincipalSet, { subject: 'eve', roles: 'jobs' }, main.as(ann));
  s1.request('revoke', Commands.TokenRevoke, { subject: tokenIdOf(ann) });
  shards.pass();
  s1.change(Commands.RoleRemove, { subject: 'jobs' });
  main.request('revoke', Commands.TokenRevoke, { subject: tokenIdOf(ann) });
  const { token, hash: tokenHash } = newToken();
  main.ask(Commands.TokenAdd, { subject: 'root', tokenHash }, main.as(eve));
  t.ok(main.accepts(token));
  s1.isUnreachable = false;
  shards.pass();
  t.strictSame([main.accepts(token), s1.accepts(token)], [false, false]);
});
