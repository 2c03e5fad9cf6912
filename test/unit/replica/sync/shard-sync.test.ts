/** Shards keep each other's access, settings and addresses up to date. */
import t from 'tap';
import { hashToken, newToken, tokenIdOf } from '../../../../src/net/bearer-token.js';
import { SYNC_JOURNAL_MAX } from '../../../../src/replica/limits.js';
import { answerOf } from '../../../../src/replica/sync/sync-answers.js';
import { decodeAnswer, encodeMessage } from '../../../../src/replica/sync/sync-messages.js';
import { Commands } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { type SyncStatus, syncLines } from '../../../../src/views/sync-status.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { savedCopy } from '../../../sim/saved-state.js';
import { outcomeOf, times } from '../access/lone-leader.js';
import { LinkedShards, linked, ROOT, revoke, type Shard, secure } from './linked-shards.js';

const WHY = { actor: 'test', reason: 'a test' };

t.test('every kind of record is made once and removed once', async (t) => {
  const { shards, main, s1 } = linked();
  const before = main.config;
  const binding = { subject: 'ann', issuerName: 'ci', value: 'jöb' };
  const jwks = JSON.stringify({ keys: times(900, () => 'key') });
  const issuer = { subject: 'ci', issuer: 'https://ci', audience: 'holdfast' };
  main.change(Commands.RoleGrant, { subject: 'jobs', verbs: 'lock,watch', rulePrefix: 'ä/a/' });
  const token = main.principal('ann', 'app,jobs', 'shop');
  main.change(Commands.PrincipalSet, { subject: 'ann', login: 'token' });
  for (const keys of [jwks, `${jwks} `]) main.change(Commands.IssuerSet, { ...issuer, jwks: keys });
  main.change(Commands.BindingSet, binding);
  main.change(Commands.BindingSet, { ...binding, moreClaims: '[{"claim":"ref","value":"ä"}]' });
  main.change(Commands.QuotaSet, { scope: 'lock', subject: 'a/b', rateMax: 5 });
  main.change(Commands.PolicySet, { subject: 'a/', ttlMsMax: 5_000, fencing: 'best-effort' });
  main.change(Commands.SettingsSet, {
    changes: 'leaseTtlMsLeast=500,endedLeasesMax=64,sessionResultsMax=99',
  });
  main.change(Commands.AuthEnable, { roles: 'app' });
  main.change(Commands.Disable, { prefix: '' });
  main.change(Commands.Disable, { name: 'a/b' });
  shards.pass();
  t.strictSame(s1.config, main.config);
  t.equal(s1.config.length, before.length + 10);
  t.ok(s1.accepts(token));
  const copy = savedCopy(s1.machine, new Uint8Array(16).fill(s1.idByte));
  t.equal(copy.digest(), s1.machine.digest(), 'a change that is longer than a row is saved');

  s1.change(Commands.PrincipalRemove, { subject: 'ann' });
  s1.change(Commands.RoleRemove, { subject: 'jobs' });
  s1.change(Commands.IssuerRemove, { subject: 'ci' });
  s1.change(Commands.QuotaSet, { scope: 'lock', subject: 'a/b' });
  s1.change(Commands.PolicySet, { subject: 'a/' });
  s1.change(Commands.SettingsSet, {
    changes: 'leaseTtlMsLeast=1000,endedLeasesMax=262144,sessionResultsMax=1000000',
  });
  s1.change(Commands.AuthEnable);
  s1.change(Commands.Enable, { prefix: '' });
  s1.change(Commands.Enable, { name: 'a/b' });
  shards.pass();
  t.strictSame([main.config, s1.config], [before, before]);
  shards.pass(65_000);
  t.strictSame(
    shards.all.map(({ machine }) => machine.access.all('change').size),
    [0, 0],
  );
  const entries = main.log.length;
  shards.pass();
  t.equal(main.log.length, entries, 'shards that agree log nothing');
});

t.test('a shard that missed a revocation is named, and then gets it', async (t) => {
  const { shards, main, s1, s2 } = linked(3);
  const token = main.principal('ann');
  shards.pass();
  main.isCut = true;
  revoke(s1, token);
  shards.pass(11_000);
  t.strictSame(
    [main, s2].map((shard) => shard.accepts(token)),
    [true, false],
  );
  const [lacking, agreeing] = s1.replica.syncStatus().peers;
  matchExactly(t, lacking, {
    shard: 'main',
    answers: false,
    records: [`token ${tokenIdOf(token)}`],
  });
  t.ok(lacking!.differs_ms > 10_000 && agreeing!.differs_ms === 0);
  main.isCut = false;
  shards.pass();
  t.notOk(main.accepts(token));
  t.strictSame(
    shards.all.flatMap(({ replica }) => syncLines(replica.syncStatus())),
    [],
  );
  const again = main.ask(Commands.TokenAdd, { subject: 'ann', tokenHash: hashToken(token) });
  t.match(again.message, /was revoked; make a new token/);
});

t.test('a token is revoked at a shard that has not heard of it', async (t) => {
  const { shards, main, s1 } = linked();
  main.isCut = true;
  const token = main.principal('ann');
  t.equal(
    outcomeOf(s1.ask(Commands.TokenRevoke, { subject: tokenIdOf(token) })),
    'BAD_REQUEST token_id',
  );
  main.isCut = false;
  shards.pass();
  t.strictSame([main.accepts(token), s1.accepts(token)], [false, false]);
});

t.test('what a revoked token grants is undone and reported, but not what it revokes', async (t) => {
  const { shards, main, s1, s2 } = linked(3);
  const [stolen, victim] = [main.principal('ann', 'admin'), main.principal('bob')];
  shards.pass();
  main.isCut = true;
  revoke(main, stolen);
  const [thief, minted] = [s1.as(stolen), newToken()];
  s1.ask(Commands.TokenAdd, { subject: 'root', tokenHash: minted.hash }, thief);
  s1.ask(Commands.TokenRevoke, { subject: tokenIdOf(victim) }, thief);
  s1.ask(Commands.SettingsSet, { changes: 'waitersPerLockMax=1' }, s1.as(minted.token));
  s1.ask(Commands.AuthDisable, {}, thief);
  s1.ask(Commands.PrincipalSet, { subject: 'eve', roles: 'admin' }, s1.as(null));
  shards.pass();
  t.equal(s2.machine.settings.waitersPerLockMax, 1);
  main.isCut = false;
  shards.pass();
  for (const shard of shards.all) {
    t.strictSame(
      [stolen, minted.token, victim].filter((each) => shard.accepts(each)),
      [],
    );
    t.equal(shard.machine.settings.waitersPerLockMax, 100_000);
    t.equal(shard.machine.access.get('principal', 'eve'), undefined);
    const { conflicts } = shard.replica.syncStatus();
    t.strictSame(
      conflicts.map((each) => each.made_by),
      ['ann', 'root', 'ann', 'anonymous'],
    );
  }
});

t.test('a principal that is created again owns no lease of the old one', async (t) => {
  const { shards, main, s1 } = linked();
  main.principal('ann');
  shards.pass();
  const { number } = s1.machine.access.get('principal', 'ann')!;
  main.change(Commands.PrincipalRemove, { subject: 'ann' });
  const token = main.principal('ann');
  shards.pass();
  t.ok(s1.accepts(token));
  t.ok(s1.machine.access.get('principal', 'ann')!.number > number);
});

t.test('concurrent settings resolve alike, and a merge may exceed a bound', async (t) => {
  const { shards, main, s1 } = linked();
  main.isCut = true;
  main.change(Commands.SettingsSet, { changes: 'leaseTtlMsLeast=20000' });
  s1.change(Commands.SettingsSet, { changes: 'leaseTtlMsDefault=5000' });
  const tokens = shards.all.flatMap((shard) => times(15, () => shard.principal('root', 'admin')));
  main.isCut = false;
  shards.pass();
  t.strictSame(s1.config, main.config);
  t.ok(main.machine.settings.leaseTtlMsLeast <= main.machine.settings.leaseTtlMsDefault);
  matchExactly(t, main.replica.syncStatus().conflicts, [{ cause: 'overridden' }]);
  t.ok(tokens.every((token) => main.accepts(token) && s1.accepts(token)));
  revoke(main, tokens[0]!);
});

t.test('a request that is repeated at another shard succeeds, and revives nothing', async (t) => {
  const { shards, main, s1 } = linked();
  const rule = { subject: 'app', verbs: 'watch', ...WHY };
  const grant = operationOf(Commands.RoleGrant, rule, { request: 'late' });
  main.root.call(grant);
  shards.pass();
  main.change(Commands.RoleRevoke, rule);
  shards.pass();
  t.equal(s1.root.call(grant).code, ErrorCode.Ok);
  t.equal(s1.ask(Commands.RoleRevoke, rule).code, ErrorCode.Ok, 'as a script does for each shard');
  t.equal(outcomeOf(main.ask(Commands.RoleRevoke, rule)), 'BAD_REQUEST verbs');
  t.strictSame(s1.machine.access.get('role', 'app'), { rules: [{ prefix: '', verbs: ['lock'] }] });
});

t.test('shards that differed before are not merged, but revocations spread', async (t) => {
  const { token, hash: tokenHash } = newToken();
  const shards = new LinkedShards(2, (shard) => {
    secure(shard);
    shard.change(Commands.TokenAdd, { subject: 'root', tokenHash });
    if (shard.number === 0) shard.change(Commands.RoleGrant, { subject: 'app', verbs: 'force' });
  });
  const [main, s1] = shards.all as [Shard, Shard];
  revoke(s1, token);
  for (const command of [Commands.Disable, Commands.Enable]) s1.change(command, { name: 'a' });
  shards.pass();
  t.notOk(main.accepts(token));
  for (const { replica } of shards.all) {
    matchExactly(t, replica.syncStatus().peers, [{ needs_choice: true, records: ['role app'] }]);
  }
  main.change(Commands.RoleRevoke, { subject: 'app', verbs: 'force' });
  shards.pass();
  t.strictSame(syncLines(s1.replica.syncStatus()), []);
});

t.test('a shard holds back a change that would cut its members off', async (t) => {
  const { shards, main, s1 } = linked();
  s1.plain = [2];
  main.change(Commands.SettingsSet, { changes: 'tls=required' });
  shards.pass();
  t.notOk(s1.replica.access.isTlsRequired);
  t.match(
    syncLines(main.replica.syncStatus()).join(),
    /s1 lacks .*cannot safely change setting tls/,
  );
  s1.plain = [];
  shards.pass();
  t.ok(s1.replica.access.isTlsRequired);
});

t.test('new addresses reach a shard that knows none of them', async (t) => {
  const { shards, main, s1 } = linked();
  s1.address = 'elsewhere:1';
  s1.learn({ ...s1.record, version: 1 });
  const token = s1.principal('ann');
  shards.pass();
  t.strictSame(main.machine.shards.shards[1]?.addresses, ['elsewhere:1']);
  t.ok(main.accepts(token));
});

t.test('the token of a link is for one shard, is rotated, and ends with that shard', async (t) => {
  const { shards, main, s1, s2 } = linked(3);
  const request = JSON.parse(Buffer.from(s1.requests.get(main.address)!).toString('latin1'));
  const ask = (shard: Shard, changed = {}) => {
    const answer = answerOf(shard.state, encodeMessage({ ...request, ...changed }));
    return typeof answer === 'number' ? answer : answer.content && 'content';
  };
  t.equal(ask(main), 'content');
  t.equal(ask(main, { token: 'guessed' }), null);
  t.equal(ask(s2, { to: s2.machine.clusterId }), null);
  t.equal(ask(main, { from: '0'.repeat(32) }), ErrorCode.Unauthenticated);
  t.notOk(main.accepts(request.token), 'it is no bearer token');
  s1.change(Commands.ShardRotate);
  const token = main.principal('ann');
  shards.pass();
  t.equal(ask(main), null);
  t.ok(s1.accepts(token));
  main.learn({ ...s1.record, state: 'removed' });
  t.equal(ask(main), ErrorCode.Unauthenticated);
});

t.test('an answer with a change that no command could make is refused', async (t) => {
  const { shards, main, s1 } = linked();
  main.isCut = true;
  main.change(Commands.SettingsSet, { changes: 'leaseTtlMsLeast=500' });
  shards.pass();
  const text = JSON.stringify(answerOf(main.state, s1.requests.get(main.address)!));
  t.equal(decodeAnswer(Buffer.from(text))?.content?.changes.length, 1);
  for (const [from, to] of [
    [',500,', ',5,'],
    ['setting/', 'cluster/'],
    ['"seen":{"o', '"seen":{"x'],
  ]) {
    t.equal(decodeAnswer(Buffer.from(text.replaceAll(from!, to!))), null, to!);
  }
});

t.test('a tenant learns no record of the configuration', async (t) => {
  const { shards, main } = linked();
  main.change(Commands.RoleGrant, { subject: 'viewer', verbs: 'status' });
  const tokens = [main.principal('tenant'), main.principal('viewer', 'viewer'), ROOT];
  shards.pass();
  main.isCut = true;
  main.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock', rulePrefix: 'secret/' });
  const records = tokens.map((token) => {
    const [status] = main.as(token).call(operationOf(Commands.ShardSyncStatus, {})).fields;
    return (status as SyncStatus).peers[0]?.records;
  });
  t.strictSame(records, [[], ['rule'], ['rule app/lock/secret/']]);
});

t.test('while a shard is down for long, only changes that narrow access are taken', async (t) => {
  const { shards, main, s1 } = linked();
  const token = main.principal('ann');
  main.isCut = true;
  const quota = (rateMax: number) =>
    operationOf(
      Commands.QuotaSet,
      { scope: 'lock', subject: 'a', rateMax, ...WHY },
      { request: main.id() },
    );
  for (let count = 0; count < SYNC_JOURNAL_MAX; count += 64) {
    main.root.burst(times(64, (at) => quota(count + at + 1)));
  }
  t.equal(outcomeOf(main.root.call(quota(1))), 'OVERLOADED');
  revoke(main, token);
  main.isCut = false;
  shards.pass();
  t.strictSame(s1.config, main.config);
  t.equal(outcomeOf(main.root.call(quota(1))), 'OK');
});

t.test(
  'two shards recover with one token, although one hears of the other’s steps first',
  async (t) => {
    const { shards, main, s1 } = linked();
    const { token, hash: tokenHash } = newToken();
    const fields = { subject: 'recovery', roles: 'admin', tokenHash, ...WHY };
    const steps = [Commands.PrincipalRemove, Commands.PrincipalSet, Commands.TokenAdd];
    for (const shard of [main, s1]) {
      const node = shard.connect(null, { isMember: true }, { versionMax: 2, asNode: true });
      for (const step of steps) node.call(operationOf(step, fields, { request: step.name }));
      shards.pass();
    }
    t.ok(main.accepts(token) && s1.accepts(token));
  },
);
