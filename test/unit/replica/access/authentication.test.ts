/** Tokens, certificates, the migration to authentication, restarts and audit notes. */

import t from 'tap';
import { newToken } from '../../../../src/net/bearer-token.js';
import { NO_CREDENTIAL } from '../../../../src/replica/connections/identity.js';
import { NOTE_NAMES_MAX, NOTE_READ_MS, NOTE_REFUSAL_MS } from '../../../../src/replica/limits.js';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { LoneLeader, outcomeOf, times } from './lone-leader.js';

const GET = operationOf(Commands.Get, { name: 'a', stale: true });

t.test('a token expires by the wall clock, and its connections end', async (t) => {
  const node = new LoneLeader().enable();
  const token = node.principal('app', 'app', '', node.unixMs + 1_000);
  const caller = node.connect(token);
  node.pass(900);
  t.equal(outcomeOf(caller.call(GET)), 'OK');
  node.pass(200);
  t.strictSame(
    [caller.connection.closed, outcomeOf(caller.replies.get(0)!)],
    [true, 'UNAUTHENTICATED'],
  );
  const [expired, unknown] = [node.connect(token).hello, node.connect('hf_other').hello];
  t.strictSame(expired, unknown, 'the caller cannot tell the causes apart');
  matchExactly(t, node.causes.slice(-2), [
    /of the principal app has expired/,
    /unknown or was revoked/,
  ]);
  const past = { subject: 'app', tokenHash: newToken().hash, expiresAt: 1_800_000_000 };
  t.equal(outcomeOf(node.ask(Commands.TokenAdd, past)), 'BAD_REQUEST expires_at');
});

t.test('several tokens are valid at once, and a revocation ends only its own', async (t) => {
  const node = new LoneLeader().enable();
  const [old, next] = [newToken(), newToken()];
  node.change(Commands.PrincipalSet, { subject: 'app', roles: 'app' });
  for (const { hash } of [old, next])
    node.change(Commands.TokenAdd, { subject: 'app', tokenHash: hash });
  const [first, second] = [node.connect(old.token), node.connect(next.token)];
  const lease = first.call(node.acquire('a')).fields[0] as Uint8Array;
  node.change(Commands.TokenRevoke, { subject: old.id });
  t.strictSame([first.connection.closed, second.connection.closed], [true, false]);
  t.equal(outcomeOf(second.call(operationOf(Commands.Renew, { lease }))), 'OK');
  node.change(Commands.PrincipalRemove, { subject: 'app' });
  const namesake = node.connect(node.principal('app'));
  t.equal(outcomeOf(namesake.call(operationOf(Commands.Renew, { lease }))), 'STALE_LEASE');
});

t.test('a certificate names a principal, and a token takes precedence', async (t) => {
  const node = new LoneLeader().enable();
  const token = node.principal('app');
  const who = (given: string | null, certificateName: string) => {
    const { hello, connection } = node.connect(given, { certificateName });
    return hello.code === 0 ? connection.identity.name : outcomeOf(hello);
  };
  t.equal(who(null, 'app'), 'app');
  t.equal(who(token, 'root'), 'app');
  t.equal(who('hf_wrong', 'root'), 'UNAUTHENTICATED');
  for (const name of ['stranger', 'anonymous', 'cluster', 'Root', '__proto__', '']) {
    t.equal(who(null, name), 'UNAUTHENTICATED', name);
  }
});

t.test('what was granted before authentication stays usable until it ends', async (t) => {
  const node = new LoneLeader();
  const old = node.connect();
  const { session, secret } = old.openSession();
  old.call(operationOf(Commands.Acquire, { name: 'in-session' }, { request: 1, session }));
  const alone = operationOf(Commands.Acquire, { name: 'alone' }, { request: 'guessable' });
  const lease = old.call(alone).fields[0] as Uint8Array;
  node.enable();
  const renew = operationOf(Commands.Renew, { lease });
  const renewSession = operationOf(Commands.SessionRenew, {}, { session });
  t.strictSame(old.burst([renew, renewSession]).map(outcomeOf), ['OK', 'OK']);
  const lookups = [
    operationOf(Commands.Lookup, { request: 'guessable' }),
    operationOf(Commands.Cancel, { target: 'guessable' }),
  ];
  for (const reply of node.connect().burst([GET, alone, node.acquire('new'), ...lookups])) {
    t.equal(outcomeOf(reply), 'UNAUTHENTICATED', 'nothing else is allowed');
  }
  const named = node.connect(node.principal('app', ''));
  const result = operationOf(Commands.Lookup, { session, request: 1 });
  t.equal(outcomeOf(named.call(result)), 'SESSION_EXPIRED', 'the id of a session is not enough');
  t.equal(outcomeOf(named.call(operationOf(Commands.SessionAttach, { session, secret }))), 'OK');
  t.strictSame(named.burst([result, renew, renewSession]).map(outcomeOf), ['OK', 'OK', 'OK']);
  named.burst([
    operationOf(Commands.Release, { lease }),
    operationOf(Commands.SessionClose, {}, { session }),
  ]);
  t.ok(old.connection.closed, 'with the last of them anonymous callers lose their connections');
  t.equal(outcomeOf(node.connect().hello), 'UNAUTHENTICATED');
});

t.test('anonymous callers can have a role, and leases survive turning it all off', async (t) => {
  const node = new LoneLeader().enable({ roles: 'app' });
  const anonymous = node.connect();
  t.equal(outcomeOf(anonymous.call(node.acquire('a'))), 'OK');
  t.equal(outcomeOf(node.ask(Commands.AuthDisable, {}, anonymous)), 'UNAUTHENTICATED');
  t.equal(
    outcomeOf(node.connect('hf_wrong').hello),
    'UNAUTHENTICATED',
    'a bad token is no less bad',
  );
  const named = node.connect(node.principal('app'));
  const lease = named.call(node.acquire('b')).fields[0] as Uint8Array;
  const renew = operationOf(Commands.Renew, { lease });
  t.equal(outcomeOf(anonymous.call(renew)), 'STALE_LEASE');
  node.change(Commands.AuthDisable);
  t.equal(outcomeOf(named.call(renew)), 'OK');
});

t.test('tokens are not exposed, and no member is cut off', async (t) => {
  const node = new LoneLeader();
  node.exposed = '10.0.0.1:7401';
  node.plain = [2, 3];
  node.root = node.connect(node.principal('root', 'admin'));
  t.match(node.ask(Commands.AuthEnable).message, /10\.0\.0\.1:7401 is not a loopback address/);
  t.match(node.ask(Commands.SettingsSet, { changes: ' tls=required' }).message, /node 2, 3 is not/);
  node.plain = [];
  node.change(Commands.SettingsSet, { changes: 'tls=required' });
  node.change(Commands.AuthEnable);
  t.equal(
    outcomeOf(node.ask(Commands.SettingsSet, { changes: 'tls=optional' })),
    'BAD_REQUEST changes',
  );
  t.ok(node.replica.access.isTlsRequired);
});

t.test(
  'a cluster with authentication and without TLS takes no member outside loopback',
  async (t) => {
    const node = new LoneLeader().enable();
    node.exposed = '10.0.0.2:7602';
    const member = { action: 1, nodeId: 2, diskId: new Uint8Array(16).fill(2), peer: node.exposed };
    const reply = node.ask(Commands.Member, { ...member, client: '10.0.0.2:7402' });
    matchExactly(t, [outcomeOf(reply), reply.message], ['BAD_REQUEST peer', /needs tls=required/]);
  },
);

t.test('an administrator whose tokens have expired does not count', async (t) => {
  const node = new LoneLeader();
  node.principal('root', 'admin', '', node.unixMs + 1_000);
  node.pass(1_100);
  t.equal(outcomeOf(node.ask(Commands.AuthEnable)), 'BAD_REQUEST administrators');
});

t.test('a restarted node is not open before it has replayed its log', async (t) => {
  const node = new LoneLeader().enable();
  node.start(true);
  t.strictSame([node.replica.status().appliedIndex, node.replica.access.isAuthEnabled], [0, true]);
  t.notOk(node.replica.access.mayBackUp(node.root.connection.origin, NO_CREDENTIAL));
  t.equal(outcomeOf(node.connect().hello), 'UNAUTHENTICATED');
  node.start(true);
  t.equal(
    outcomeOf(node.connect(node.rootToken).hello),
    'OK',
    'a valid token waits for the replay',
  );
});

t.test('a joining node is closed until it has applied its own addition', async (t) => {
  for (const hasAuth of [true, false]) {
    const node = new LoneLeader();
    if (hasAuth) node.enable();
    node.joinedIndex = node.replica.status().appliedIndex;
    node.start(false);
    const stranger = () => node.replica.access.identify(NO_CREDENTIAL).kind;
    t.equal(stranger(), 'nobody');
    t.notOk(node.replica.access.mayBackUp(node.root.connection.origin, NO_CREDENTIAL));
    node.lead();
    t.equal(stranger(), hasAuth ? 'nobody' : 'open');
  }
});

t.test('refusals and privileged reads are audited at intervals, by caller', async (t) => {
  const node = new LoneLeader().enable();
  const [noisy, quiet] = ['noisy', 'quiet'].map((name) => node.connect(node.principal(name)));
  const noted = () => node.submitted.splice(0).map((operation) => operation.slice(5, 10));
  for (const _ of times(5, String)) node.ask(Commands.ForceRelease, { name: 'a' }, noisy);
  t.strictSame(noted(), [[3, 'force_release', 24, 'a', 1]]);
  node.pass(NOTE_REFUSAL_MS + 10);
  t.strictSame(noted(), [[3, 'force_release', 24, 'a', 4]]);
  for (const name of times(500, String)) node.ask(Commands.ForceRelease, { name }, noisy);
  t.ok(noted().length <= 2 * NOTE_NAMES_MAX, 'a flood is merged');
  node.ask(Commands.Disable, { name: 'b' }, quiet);
  t.strictSame(noted().at(-1), [4, 'disable', 24, 'b', 1]);
  node.pass(NOTE_REFUSAL_MS + 10);
  noted();
  node.root.burst(times(3, () => operationOf(Commands.Audit, {})));
  node.pass(NOTE_READ_MS + 10);
  t.strictSame(noted(), [[2, 'audit', 0, null, null]]);
});

t.test('a token’s expiry rechecks only its own connections', async (t) => {
  const node = new LoneLeader().enable();
  const brief = node.connect(node.principal('brief', 'app', '', node.unixMs + 100));
  const { connection } = node.connect(null, { certificateName: 'root', certificateUris: 's://a' });
  const { identity } = connection;
  node.pass(200);
  t.strictSame([brief.connection.closed, connection.identity === identity], [true, true]);
});
