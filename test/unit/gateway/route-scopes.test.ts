/** Each HTTP route covers all shards, or says which one it covers. */
import t from 'tap';
import { openApiOf } from '../../../src/gateway/http/api/openapi.js';
import { ROUTES_BY_SCOPE, scopeOf } from '../../../src/gateway/http/api/route-scopes.js';
import { ROUTES } from '../../../src/gateway/http/api/routes.js';
import { Commands, isConfigChange } from '../../../src/schema/commands.js';
import { summed } from '../../../src/views/summed-principals.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { loneGateways } from './lone-gateways.js';

t.test('every route declares its scope once, in route-scopes.ts', async (t) => {
  t.strictSame(Object.values(ROUTES_BY_SCOPE).flat().sort(), ROUTES.map(({ id }) => id).sort());
  const changes = ROUTES.filter(({ command }) => command && isConfigChange(command));
  const logged = changes.filter(({ command }) => command?.isLogged).map(({ id }) => id);
  t.strictSame([...ROUTES_BY_SCOPE.change].sort(), logged.sort());
  const paths = openApiOf('1')['paths'] as Record<string, Record<string, Record<string, string>>>;
  const published = ROUTES.map(({ path, method }) => paths[path]?.[method.toLowerCase()]);
  t.strictSame(
    published.map((operation) => operation?.['x-holdfast-scope']),
    ROUTES.map(scopeOf),
  );
});

t.test('an answer about one shard names it', async (t) => {
  const { a, ask } = await loneGateways(t);
  const reads = ROUTES.filter(({ kind, path }) => kind === 'read' && !path.includes('{'));
  for (const { path } of reads) {
    const subject = path === '/v1/history' ? '&name=a' : '';
    t.equal((await ask(a, `GET ${path}?shard=b${subject}`)).shard, 'b', path);
  }
  t.equal((await ask(a, 'GET /v1/admin/sessions')).shard, 'a');
});

t.test('a holder and an event come with the shard of their principal number', async (t) => {
  const { main, a, b, ask, urlOf } = await loneGateways(t);
  main.move('a/', a);
  t.equal((await ask(b, 'POST /v1/locks/a%2F1/acquire', {})).shard, 'a');
  matchExactly(t, await ask(b, 'GET /v1/locks/a%2F1'), { holder: { principal: 1 }, shard: 'a' });
  const { body } = await fetch(urlOf(b, '/v1/locks/a%2F1/watch?snapshot=true'));
  const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = '';
  while (!/^data: .*\n/m.test(text)) text += (await reader.read()).value;
  await reader.cancel();
  t.equal(JSON.parse(/^data: (.*)\n/m.exec(text)![1]!).shard, 'a');
});

t.test('a search for one lock in the wrong shard is refused, not empty', async (t) => {
  const { main, a, ask } = await loneGateways(t);
  main.move('a/', a);
  await ask(main, 'POST /v1/locks/a%2F1/acquire', {});
  for (const shard of ['main', 'b']) {
    const answer = await ask(main, `GET /v1/search/locks?name=a/1&shard=${shard}`);
    matchExactly(t, answer, { error: { code: 'WRONG_SHARD' } });
  }
  t.ok((await ask(main, 'GET /v1/search/locks?name=a/1&shard=a')).locks[0].holder);
});

t.test('the list of principals has each one’s number in every shard that answers', async (t) => {
  const { main, a, ask } = await loneGateways(t, ['b']);
  const add = ({ node }: typeof main, principal: string) =>
    node.change(Commands.PrincipalSet, { subject: principal });
  for (const name of ['worker', 'billing']) add(main, name);
  for (const name of ['billing', 'worker']) add(a, name);
  matchExactly(t, await ask(main, 'GET /v1/auth/principals'), {
    principals: [
      { principal: 'billing', number: 3, numbers: { main: 3, a: 2 } },
      { principal: 'worker', number: 2, numbers: { main: 2, a: 3 } },
    ],
    ...{ shard: 'main', shards: ['main', 'a'], missing_shards: ['b'] },
  });
  matchExactly(t, await ask(a, 'GET /v1/auth'), { shards: ['a', 'main'], missing_shards: ['b'] });
  const one = await ask(main, 'GET /v1/auth/principals?shard=a');
  matchExactly(t, one, { shard: 'a', shards: ['a'], missing_shards: [] });
});

t.test('use is added up and the latest use of a token wins, however pages end', async (t) => {
  const row = (principal: string, leases: number, usedAt: number | null) => {
    const tokens = [{ token_id: principal, last_used_at: usedAt }];
    return { principal, usage: { leases }, tokens };
  };
  const rows = [row('a', 1, 50), row('b', 9, 9), row('c', 2, 70), row('d', 9, 9)];
  const cursors: unknown[] = [];
  const read = async (cursor: string | null) => {
    cursors.push(cursor);
    const next = rows.find(({ principal }) => principal > (cursor ?? ''))!;
    return { principals: [next], next_cursor: next.principal };
  };
  const own = { principals: [row('a', 3, 60), row('c', 0, null)] };
  const sum = await summed(own, 'main', [{ name: 'eu', read }]);
  t.strictSame(sum['principals'], [row('a', 4, 60), row('c', 2, 70)]);
  t.strictSame(cursors, [null, 'a', 'b']);
});
