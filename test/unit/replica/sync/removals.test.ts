/** A name that is used again has nothing of the record that was removed. */
import t from 'tap';
import { newToken, tokenIdOf } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import { linked, type Shard, secure } from './linked-shards.js';
import { REMOVALS, type Request, reviveGrants } from './revived-grants.js';

for (const [name, removal] of Object.entries(REMOVALS)) {
  t.test(`a removed ${name} gets no grant back that was discarded at the time`, async (t) => {
    for (const isEarly of [false, true]) {
      const { shards, main, s1, expected, discarded } = reviveGrants(removal, isEarly);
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

t.test('a name that is used again can get the same grants anew', async (t) => {
  const { shards, main, s1 } = reviveGrants(REMOVALS.role);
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

for (const [name, { create, grants, remove }] of Object.entries(REMOVALS)) {
  const created = (shard: Shard): void => {
    shard.change(Commands.PrincipalSet, { subject: 'eve' });
    shard.change(...(create as Request));
  };
  const granted = (shard: Shard): void => {
    for (const grant of grants) shard.change(...(grant as Request));
  };
  /** The configuration of a shard that has run these steps by itself. */
  const configAfter = (...steps: ((shard: Shard) => unknown)[]): string[] => {
    const { main } = linked();
    for (const step of steps) step(main);
    return main.config;
  };
  const removed = (shard: Shard) => shard.request('remove', ...(remove as Request));
  const createdAgain = (shard: Shard) => shard.request('again', ...(create as Request));

  t.test(`a starting shard passes on a ${name}'s removal, also after a creation`, async (t) => {
    for (const isBroadcast of [false, true]) {
      const { shards, main } = linked(3);
      created(main);
      shards.pass(70_000);
      const [, s1, s2] = shards.restore({ 1: shards.all[1]!.backUp() }, (shard) => {
        secure(shard);
        created(shard);
      });
      s2!.isCut = true;
      granted(s2!);
      for (const step of [removed, createdAgain]) {
        for (const shard of isBroadcast ? [s1!, main] : [s1!]) step(shard);
      }
      s2!.isCut = false;
      shards.pass(70_000);
      // Another shard must have a creation too, because a starting one passes on no grant.
      const steps = [created, removed, ...(isBroadcast ? [createdAgain] : [])];
      const expected = configAfter(...steps);
      for (const { config } of shards.all) t.strictSame(config, expected);
    }
  });

  t.test(`a restore keeps a new ${name} that every shard has created`, async (t) => {
    const { shards, main, s1 } = linked();
    created(main);
    shards.pass();
    s1.isCut = true;
    for (const shard of [main, s1]) for (const step of [removed, createdAgain]) step(shard);
    const expected = main.config;
    shards.restore({ 1: s1.backUp() }, (shard) => {
      for (const step of [secure, created]) step(shard);
    });
    shards.pass();
    for (const { config } of shards.all) t.strictSame(config, expected);
  });

  t.test(`a restored shard does not pass on a retry of a ${name}'s old removal`, async (t) => {
    const { shards, main, s1 } = linked();
    created(main);
    shards.pass();
    const backup = s1.backUp();
    for (const step of [removed, createdAgain]) step(main);
    const isJournaled = (): boolean =>
      [...main.machine.access.all('change').values()].some(({ change }) =>
        change.writes.some(([, value]) => value === null),
      );
    for (let count = 0; count < 1_000 && isJournaled(); count += 1) {
      main.change(Commands.SettingsSet, { changes: `idleLocksMax=${count}` });
      if (count % 50 === 0) shards.pass(1_000);
    }
    t.notOk(isJournaled(), 'the removal has left the journal, but its request is remembered');
    const { idleLocksMax } = main.machine.settings;
    const expected = main.config;
    const [, restored] = shards.restore({ 1: backup }, (shard) => {
      for (const step of [secure, created]) step(shard);
      shard.change(Commands.SettingsSet, { changes: `idleLocksMax=${idleLocksMax}` });
    });
    for (const step of [removed, createdAgain]) step(restored!);
    shards.pass();
    for (const { config } of shards.all) t.strictSame(config, expected);
  });

  t.test(`a ${name}'s removal that only a backup has ends all references`, async (t) => {
    for (const isCreatedAgain of [false, true]) {
      const { shards, main, s1 } = linked();
      created(main);
      shards.pass();
      s1.isCut = true;
      removed(s1);
      if (isCreatedAgain) createdAgain(s1);
      // Main has seen more changes, so its backup gives the configuration.
      const busy = (shard: Shard): void => {
        for (const subject of 'abc') shard.change(Commands.PrincipalSet, { subject });
      };
      for (const step of [granted, busy]) step(main);
      shards.restore({ 0: main.backUp(), 1: s1.backUp() }, (shard) => {
        for (const step of [secure, created, granted, busy]) step(shard);
      });
      shards.pass(70_000);
      const expected = configAfter(created, busy, removed);
      for (const { config } of shards.all) t.strictSame(config, expected);
    }
  });
}
