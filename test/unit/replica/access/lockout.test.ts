/** No quota and no expired token keeps an administrator from its work. */
import t from 'tap';
import { newToken } from '../../../../src/net/bearer-token.js';
import { OPERATOR_CONNECTIONS_RESERVE } from '../../../../src/replica/limits.js';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { LoneLeader, outcomeOf, tally, times } from './lone-leader.js';

const OF_NODE = { rateMax: 0, watchesMax: 0, connectionsMax: 0 };
const ALL = { ...OF_NODE, leasesMax: 0, waitsMax: 0, sessionsMax: 0, resultsMax: 0 };
const QUERIES = [Commands.Status, Commands.Quotas, Commands.SettingsGet, Commands.Principals];

for (const hasAuth of [true, false]) {
  for (const [scope, limits] of Object.entries({ principal: ALL, tenant: ALL, address: OF_NODE })) {
    const mode = hasAuth ? 'with' : 'without';
    t.test(`a quota of zero for every ${scope} can be undone ${mode} authentication`, async (t) => {
      const node = new LoneLeader();
      if (hasAuth) node.enable().change(Commands.PrincipalSet, { subject: 'root', tenant: 'ops' });
      node.change(Commands.QuotaSet, { scope, subject: '*', ...limits });
      const root = node.connect(node.rootToken);
      t.equal(outcomeOf(root.hello), 'OK');
      t.strictSame(tally(root.burst(QUERIES.map((row) => operationOf(row, {})))), { OK: 4 });
      t.equal(outcomeOf(node.ask(Commands.QuotaSet, { scope, subject: '*' }, root)), 'OK');
    });
  }
}

t.test('the reserve is bounded, is only for operators, and grants no lock', async (t) => {
  const node = new LoneLeader().enable();
  const app = node.principal('app');
  const limits = { connectionsMax: 0, resultsMax: 0 };
  node.change(Commands.QuotaSet, { scope: 'principal', subject: '*', ...limits });
  t.equal(outcomeOf(node.connect(app).hello), 'LIMIT connections');
  const roots = times(OPERATOR_CONNECTIONS_RESERVE + 1, () => node.connect(node.rootToken));
  t.equal(tally(roots.map(({ hello }) => hello))['LIMIT connections'], 1);
  t.equal(outcomeOf(roots[0]!.call(node.acquire('a'))), 'LIMIT results');
  roots[0]!.close();
  t.equal(outcomeOf(node.connect(node.rootToken).hello), 'OK');
});

t.test('expired tokens make room for new ones, and valid ones stay', async (t) => {
  const node = new LoneLeader().enable();
  const lasting = node.principal('ci');
  const add = () => {
    const token = { subject: 'ci', tokenHash: newToken().hash, expiresAt: node.unixMs + 1_000 };
    const fields = { ...token, actor: 'test', reason: 'a build' };
    return operationOf(Commands.TokenAdd, fields, { request: node.id() });
  };
  t.strictSame(tally(node.root.burst(times(10, add))), { OK: 10 });
  for (const round of ['some have expired', 'all have expired']) {
    node.pass(1_100);
    t.strictSame(tally(node.root.burst(times(16, add))), { OK: 15, 'LIMIT tokens': 1 }, round);
  }
  t.equal(outcomeOf(node.connect(lasting).hello), 'OK');
});
