/** Whichever way a credential is cut off, what it grants at a shard that is behind is discarded. */
import t from 'tap';
import { newToken } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import { type Caller, outcomeOf, times } from '../access/lone-leader.js';
import { LinkedShards, linked, revoke, type Shard, secure } from './linked-shards.js';

const uriOf = (at: number) => `spiffe://example.org/ns/prod/sa/worker-${at}`;

function withCertificate(shard: Shard, names: object): Caller {
  return shard.connect(null, { isTls: true, ...names }, { versionMax: 2 });
}

/** The administrator `ann` has a token and twelve bindings, and anonymous callers have `auth`. */
function scene() {
  const all = linked();
  const token = all.main.principal('ann', 'admin');
  times(12, (at) => all.main.change(Commands.BindingSet, { subject: 'ann', value: uriOf(at) }));
  all.main.change(Commands.RoleGrant, { subject: 'wide', verbs: 'auth' });
  all.main.change(Commands.AuthEnable, { roles: 'wide' });
  all.shards.pass(2_000);
  all.main.isCut = true;
  const callers = {
    token: all.s1.as(token),
    certificate: withCertificate(all.s1, { certificateName: 'ann' }),
    binding: withCertificate(all.s1, { certificateUris: uriOf(9) }),
    anonymous: all.s1.as(null),
  };
  return { ...all, token, callers };
}

for (const [command, fields, expected] of [
  [Commands.PrincipalSet, { login: 'certificate' }, ['token']],
  [Commands.PrincipalSet, { login: 'token' }, ['certificate', 'binding']],
  [Commands.PrincipalSet, { roles: 'app' }, ['token', 'certificate', 'binding']],
  [Commands.BindingRemove, { value: uriOf(9) }, ['binding']],
  [Commands.BindingRemove, { value: uriOf(1) }, []],
  [Commands.AuthEnable, { roles: 'app' }, ['anonymous']],
] as const) {
  t.test(
    `${command.name} ${JSON.stringify(fields)} discards the grants of [${expected}]`,
    async (t) => {
      const { shards, main, s1, callers } = scene();
      main.change(command, { subject: 'ann', ...fields });
      for (const [subject, caller] of Object.entries(callers)) {
        t.equal(outcomeOf(s1.ask(Commands.RoleGrant, { subject, verbs: 'read' }, caller)), 'OK');
      }
      main.isCut = false;
      shards.pass(3_000);
      t.strictSame(
        Object.keys(callers).filter((role) => !main.machine.access.get('role', role)),
        expected,
      );
      t.strictSame(s1.config, main.config);
    },
  );
}

t.test('a revoked token cannot bring back a kind of login in two steps', async (t) => {
  const { shards, main, s1 } = linked();
  const [stolen, dormant] = [main.principal('ann', 'admin'), main.principal('bob')];
  main.change(Commands.PrincipalSet, { subject: 'bob', login: 'certificate' });
  shards.pass();
  revoke(main, stolen);
  for (const login of ['any', 'token'])
    s1.ask(Commands.PrincipalSet, { subject: 'bob', login }, s1.as(stolen));
  shards.pass();
  t.notOk(main.accepts(dormant) || s1.accepts(dormant));
  main.change(Commands.PrincipalSet, { subject: 'bob', login: 'token' });
  shards.pass();
  t.ok(s1.accepts(dormant));
});

t.test('the removal of an expired token discards nothing that it did in time', async (t) => {
  const { shards, main, s1 } = linked();
  const [token] = times(16, () => main.principal('ann', 'admin', '', main.unixMs + 10_000));
  shards.pass();
  main.isCut = true;
  s1.ask(Commands.PrincipalSet, { subject: 'bob' }, s1.as(token!));
  shards.pass(6_000);
  main.principal('ann', 'admin');
  t.equal(main.machine.access.get('principal', 'ann')?.tokens.length, 1);
  main.isCut = false;
  shards.pass();
  t.ok(main.machine.access.get('principal', 'bob'));
});

t.test(
  'a shard that holds authentication back spreads nothing, however long that lasts',
  async (t) => {
    const { shards, main, s1 } = linked(2, () => undefined);
    s1.exposed = '192.0.2.1:7401';
    secure(main);
    shards.pass(70_000);
    const { token, hash: tokenHash } = newToken();
    s1.change(Commands.TokenAdd, { subject: 'root', tokenHash });
    shards.pass();
    t.notOk(main.accepts(token));
    t.strictSame(main.replica.syncStatus().peers[0]?.records, ['authentication']);
  },
);

t.test('a principal that is created again has no token that only one shard knew', async (t) => {
  let token = '';
  const shards = new LinkedShards(2, (shard) => {
    secure(shard);
    shard.change(Commands.PrincipalSet, { subject: 'ann' });
    if (shard.number === 1) token = shard.principal('ann', '');
  });
  const [main, s1] = shards.all as [Shard, Shard];
  shards.pass();
  main.change(Commands.PrincipalRemove, { subject: 'ann' });
  main.change(Commands.PrincipalSet, { subject: 'ann', roles: 'admin' });
  shards.pass();
  t.notOk(s1.accepts(token));
  t.strictSame(s1.config, main.config);
});
