/** The copies and retries of one request count as one change, whichever shards they reach. */

import t from 'tap';
import { SHORT_JOURNAL_CHANGES } from '../../../../src/core/locks/sync/records.js';
import { newToken, tokenIdOf } from '../../../../src/net/bearer-token.js';
import { answerOf } from '../../../../src/replica/sync/sync-answers.js';
import {
  Commands,
  FEATURE_LEVEL_FLOOR as FLOOR,
  FEATURE_LEVEL_MAX as MAX,
} from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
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
function rotation([command, fieldsFor]: (typeof CUTS)[number], levels: number[] = []) {
  const { shards, main, s1 } = linked(2, secure, { level: FLOOR });
  for (const shard of shards.all) shard.restart(levels[shard.number] ?? MAX);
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

t.test('nothing is taken from a shard below the floor, until it is upgraded', async (t) => {
  const { shards, main, s1 } = linked();
  s1.claimedLevel = FLOOR - 1;
  const token = s1.principal('ann', 'app');
  shards.pass();
  const { answers, fault } = main.replica.syncStatus().peers[0]!;
  t.strictSame([answers, main.accepts(token)], [false, false]);
  t.equal(fault, `it is below feature level ${FLOOR}; upgrade its nodes`);
  s1.claimedLevel = undefined;
  shards.pass();
  t.ok(main.accepts(token));
});

t.test('a node that follows a leader below the floor answers no other shard', async (t) => {
  const { main, s1 } = linked();
  const request = main.requests.get(s1.address)!;
  t.type(answerOf(s1.state, request, true), 'object');
  Reflect.get(s1.machine, 'state').featureLevel = FLOOR - 1;
  t.equal(answerOf(s1.state, request, true), ErrorCode.NoQuorum);
});

t.test('shards at different levels merge alike', async (t) => {
  t.strictSame(rotation(CUTS[0], [MAX, FLOOR]).valid, [true, true]);
  t.strictSame(rotation(CUTS[0], [FLOOR, MAX]).valid, [true, true]);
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

t.test('copies that take away different facts still share what they have seen', async (t) => {
  const { shards, main, s1 } = linked();
  const [old, { token, hash: tokenHash }] = [main.principal('ann', 'admin'), newToken()];
  shards.pass();
  s1.isCut = true;
  main.ask(Commands.TokenAdd, { subject: 'root', tokenHash }, main.as(old));
  main.change(Commands.TokenRevoke, { subject: tokenIdOf(old) });
  for (const shard of shards.all) shard.request('r', Commands.PrincipalRemove, { subject: 'ann' });
  s1.isCut = false;
  shards.pass();
  t.strictSame([main.accepts(token), s1.accepts(token)], [true, true]);
});

t.test('a late copy takes away the grants that the first copy had missed', async (t) => {
  const { shards, main, s1 } = linked();
  main.principal('bob');
  shards.pass();
  main.isCut = true;
  main.change(Commands.PrincipalSet, { subject: 'bob', roles: 'admin,app' });
  main.change(Commands.RoleGrant, RULE);
  for (const shard of [s1, main]) {
    shard.request('roles', Commands.PrincipalSet, { subject: 'bob', roles: '' });
    shard.request('verbs', Commands.RoleRevoke, { subject: 'app', verbs: 'force,lock' });
    main.isCut = false;
    shards.pass();
  }
  const { access } = main.machine;
  t.strictSame([access.get('principal', 'bob')?.roles, access.get('role', 'app')?.rules], [[], []]);
  t.strictSame(s1.config, main.config);
});

t.test('a starting shard runs a late revocation, but no grant that was undone', async (t) => {
  const { shards, main, s2 } = linked(3, prepare);
  for (const [grant, fields, revocation, more] of UNDONE) {
    main.request(grant.name, grant, fields);
    main.change(revocation, { ...fields, ...more });
  }
  main.request('late', Commands.Disable, { name: 'late' });
  s2.isCut = true;
  const s1 = shards.restore({ 1: [] }, prepare)[1]!;
  shards.pass();
  t.equal(s1.replica.syncStatus().syncing, false);
  for (const [grant, fields] of UNDONE) s1.request(grant.name, grant, fields);
  s1.request('late', Commands.Disable, { name: 'late' });
  t.strictSame(s1.config, main.config);
});
