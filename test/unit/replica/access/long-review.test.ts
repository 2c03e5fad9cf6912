/** A change of access whose review of the connections takes several turns. */
import t from 'tap';
import { newToken } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { type Caller, LoneLeader, outcomeOf, times } from './lone-leader.js';

const CALLERS = 40;
const PING = operationOf(Commands.Ping, {});
const ADDRESSES = { scope: 'address', subject: '*' };

/** A leader that reviews eight connections a turn, with callers that share a token. */
function setUp() {
  const node = new LoneLeader({}, 8).enable();
  const { token, hash, id } = newToken();
  node.change(Commands.PrincipalSet, { subject: 'app', roles: 'app' });
  node.change(Commands.TokenAdd, { subject: 'app', tokenHash: hash });
  const callers = times(CALLERS, () => node.connect(token));
  const change = (row: CommandRow, fields: object) =>
    operationOf(row, { actor: 'a', reason: 'r', ...fields } as never, { request: node.id() });
  const revoke = change(Commands.TokenRevoke, { subject: id });
  const closed = () => callers.filter(({ connection }) => connection.closed).length;
  const stepUntil = (isDone: () => boolean) => {
    for (let turns = 0; turns < 100 && !isDone(); turns += 1) node.step();
  };
  const [first, last] = [callers[0] as Caller, callers.at(-1) as Caller];
  return { node, token, callers, first, last, change, revoke, closed, stepUntil };
}

t.test('the change is answered only when every connection is reviewed', async (t) => {
  const { node, revoke, closed, stepUntil } = setUp();
  const correlation = node.root.send([revoke]);
  stepUntil(() => closed() > 0);
  t.ok(closed() <= 8, 'one turn reviews only some');
  stepUntil(() => node.root.replies.has(correlation));
  t.equal(outcomeOf(node.root.replies.get(correlation)!), 'OK');
  t.equal(closed(), CALLERS);
});

t.test('a connection that the review has not reached cannot use its token', async (t) => {
  const { node, last, revoke, closed, stepUntil } = setUp();
  node.root.send([revoke]);
  stepUntil(() => closed() > 0);
  t.equal(last.connection.closed, false);
  last.send([node.acquire('a')]);
  t.equal(outcomeOf(last.replies.get(0)!), 'UNAUTHENTICATED');
  t.equal(outcomeOf(node.root.call(node.acquire('a'))), 'OK', 'the lock stayed free');
});

t.test('a connection that the review has not reached gets no later event', async (t) => {
  const { node, last, revoke } = setUp();
  const watch = last.send([operationOf(Commands.Watch, { name: 'a' })]);
  node.pass(20);
  const before = last.replies.get(watch);
  t.equal(before?.code, ErrorCode.Watching);
  t.strictSame(node.root.burst([revoke, node.acquire('a')]).map(outcomeOf), ['OK', 'OK']);
  t.equal(last.replies.get(watch), before);
  t.ok(last.connection.closed);
});

t.test('a quota reaches all although a token expires during the review', async (t) => {
  const { node, callers, change, stepUntil } = setUp();
  const expiring = callers[0] as Caller;
  const credential = node.principal('brief', 'app', '', node.unixMs + 100);
  expiring.call(operationOf(Commands.Hello, { versionMax: 1, credential }));
  const limited = () =>
    callers.filter(({ connection }) => connection.accounts.some(({ quota }) => quota.rate)).length;
  node.root.send([change(Commands.QuotaSet, { ...ADDRESSES, rateMax: 500 })]);
  stepUntil(() => limited() > 0);
  t.ok(limited() <= 8);
  node.nowUs += 100_000;
  node.step();
  t.strictSame([expiring.connection.closed, limited()], [true, CALLERS - 1]);
});

t.test('a new quota of connections counts those that are not reviewed yet', async (t) => {
  const { node, token, first, change, stepUntil } = setUp();
  node.root.send([change(Commands.QuotaSet, { ...ADDRESSES, connectionsMax: CALLERS / 2 })]);
  stepUntil(() => first.connection.accounts.length > 1);
  t.equal(outcomeOf(node.connect(token).hello), 'LIMIT connections');
});

t.test('a quota of watches stays full while its principal changes tenant', async (t) => {
  const { node, callers, first, change, stepUntil } = setUp();
  const watch = operationOf(Commands.Watch, { name: 'a' });
  node.change(Commands.QuotaSet, { scope: 'tenant', subject: '*', watchesMax: CALLERS });
  node.change(Commands.PrincipalSet, { subject: 'app', roles: 'app', tenant: 'old' });
  for (const caller of callers) caller.call(watch);
  node.root.send([change(Commands.PrincipalSet, { subject: 'app', roles: 'app', tenant: 'new' })]);
  stepUntil(() => first.connection.identity.tenant === 'new');
  t.equal(outcomeOf(first.call(watch)), 'LIMIT watches');
});

t.test('replies are sent while tokens expire one after another', async (t) => {
  const { node, first, last } = setUp();
  const startMs = node.unixMs + 1_000;
  times(200, (at) => node.connect(node.principal(`p${at}`, 'app', '', startMs + 10 * at)));
  node.pass(startMs - node.unixMs - 10);
  const correlation = first.send([node.acquire('a')]);
  for (let turns = 0; turns < 30; turns += 1) {
    node.nowUs += 10_000;
    node.replica.runTimers();
    node.step();
    node.nowUs += 10_000;
    last.send([PING]);
  }
  t.equal(first.replies.get(correlation)?.code, ErrorCode.Ok);
});

t.test('replies are sent while access changes in every turn', async (t) => {
  const { node, callers, first, change } = setUp();
  const correlation = first.send([node.acquire('a')]);
  for (let turns = 0; turns < 5; turns += 1) {
    node.root.send([change(Commands.QuotaSet, { ...ADDRESSES, watchesMax: 100 + turns })]);
    for (const caller of callers) caller.send([PING]);
    node.nowUs += 10_000;
    node.step();
  }
  t.equal(first.replies.get(correlation)?.code, ErrorCode.Ok);
});
