/** The copies and retries of one request count as one change, whichever shards they reach. */
import t from 'tap';
import { SHORT_JOURNAL_CHANGES } from '../../../../src/core/locks/sync/records.js';
import { newToken, tokenIdOf } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import { savedCopy } from '../../../sim/saved-state.js';
import { times } from '../access/lone-leader.js';
import { type LinkedShards, linked, type Shard, secure } from './linked-shards.js';

const RULE = { subject: 'app', verbs: 'force' };
const BINDING = { subject: 'ann', value: 'spiffe://example.org/worker' };
const UNDONE = [
  [Commands.PrincipalSet, { subject: 'ann', roles: 'admin' }, Commands.PrincipalSet, { roles: '' }],
  [Commands.RoleGrant, RULE, Commands.RoleRevoke, {}],
  [Commands.BindingSet, BINDING, Commands.BindingRemove, {}],
  [Commands.Enable, { name: 'off' }, Commands.Disable, {}],
] as const;

function prepare(shard: Shard): void {
  secure(shard);
  shard.change(Commands.PrincipalSet, { subject: 'ann' });
  shard.change(Commands.Disable, { name: 'off' });
  shard.change(Commands.SettingsSet, { changes: 'resultRetentionMs=100000' });
}

function flood(shards: LinkedShards): void {
  const toggle = (at: number) => (at % 2 === 0 ? Commands.Disable : Commands.Enable);
  times(SHORT_JOURNAL_CHANGES, (at) => shards.all[0]?.change(toggle(at), { name: 'busy' }));
  shards.pass();
}

const MEANWHILE: Record<string, (shards: LinkedShards) => unknown> = {
  'many other changes': flood,
  'more than a minute': (shards) => shards.pass(90_000),
  'a start from a snapshot': (shards) => {
    flood(shards);
    const s1 = shards.all[1]!;
    s1.startFrom(savedCopy(s1.machine, new Uint8Array(16).fill(s1.idByte)));
    s1.connectRoot();
  },
  'a restore of the shard': (shards) => {
    flood(shards);
    shards.restore({ 1: [] }, prepare);
    shards.pass();
  },
};

for (const [name, meanwhile] of Object.entries(MEANWHILE)) {
  t.test(`a retry at another shard revives nothing after ${name}`, async (t) => {
    const { shards, main } = linked(2, prepare);
    const before = main.config;
    for (const [grant, fields, revocation, more] of UNDONE) {
      main.request(grant.name, grant, fields);
      main.change(revocation, { ...fields, ...more });
    }
    meanwhile(shards);
    const s1 = shards.all[1]!;
    t.equal(s1.journalSize, 0);
    for (const [grant, fields] of UNDONE) t.equal(s1.request(grant.name, grant, fields), 'OK');
    shards.pass();
    t.strictSame([main.config, s1.config], [before, before]);
  });
}

t.test('a request is remembered until its not_after, and then forgotten', async (t) => {
  const { shards, main, s1 } = linked();
  const before = main.config;
  const [here, there] = shards.all.map(({ machine, number }) => machine.now + 90_000 + number);
  main.request('late', Commands.RoleGrant, { ...RULE, notAfter: here });
  main.change(Commands.RoleRevoke, RULE);
  shards.pass(80_000);
  t.equal(s1.request('late', Commands.RoleGrant, { ...RULE, notAfter: there }), 'OK');
  shards.pass(20_000);
  t.strictSame(s1.config, before);
  t.strictSame(
    shards.all.map(({ machine }) => machine.access.all('requests').size),
    [0, 0],
  );
});

const CUTS = [
  [Commands.TokenRevoke, (token: string) => ({ subject: tokenIdOf(token) })],
  [Commands.PrincipalRemove, () => ({ subject: 'ann' })],
  [Commands.PrincipalSet, () => ({ subject: 'ann', roles: 'app' })],
  [Commands.RoleRevoke, () => ({ subject: 'keys', verbs: 'auth' })],
  [Commands.AuthEnable, () => ({})],
] as const;

/** Ann makes a token while s1 is cut off. A client then cuts her off at both shards. */
function rotation([command, fieldsFor]: (typeof CUTS)[number], levels = [11, 11]) {
  const { shards, main, s1 } = linked(2, secure, { level: 10 });
  for (const shard of shards.all) shard.restart(levels[shard.number]);
  main.change(Commands.RoleGrant, { subject: 'keys', verbs: 'auth' });
  const [old, { token, hash: tokenHash }] = [main.principal('ann', 'keys'), newToken()];
  if (command === Commands.AuthEnable) main.change(Commands.AuthDisable);
  shards.pass();
  s1.isCut = true;
  main.ask(Commands.TokenAdd, { subject: 'root', tokenHash }, main.as(old));
  shards.pass(2_000);
  const outcomes = shards.all.map((shard) => shard.request('cut', command, fieldsFor(old)));
  s1.isCut = false;
  shards.pass();
  const conflicts = shards.all.flatMap(({ replica }) => replica.syncStatus().conflicts);
  return { outcomes, valid: shards.all.map((shard) => shard.accepts(token)), conflicts };
}

for (const cut of CUTS) {
  t.test(`${cut[0].name} discards nothing that one of its copies had seen`, async (t) => {
    t.strictSame(rotation(cut), { outcomes: ['OK', 'OK'], valid: [true, true], conflicts: [] });
  });
}

t.test('shards at different levels merge alike', async (t) => {
  t.strictSame(rotation(CUTS[0], [11, 10]).valid, [false, false]);
  t.strictSame(rotation(CUTS[0], [10, 11]).valid, [false, false]);
});

t.test('the copies of a grant do not vouch for each other', async (t) => {
  const { shards, main } = linked();
  const stolen = times(2, () => main.principal('ann', 'admin'));
  shards.pass();
  main.isCut = true;
  for (const shard of shards.all) {
    shard.change(Commands.TokenRevoke, { subject: tokenIdOf(stolen[shard.number]!) });
    const thief = shard.as(stolen[1 - shard.number]!);
    t.equal(shard.request('grant', Commands.PrincipalSet, { subject: 'eve' }, thief), 'OK');
  }
  main.isCut = false;
  shards.pass();
  t.notOk(shards.all.some(({ machine }) => machine.access.get('principal', 'eve')));
});
