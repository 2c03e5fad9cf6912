/** Two shards of version 0.2.0, which already differ, are upgraded and then exchange changes. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { connect, isHoldfastError } from '../../../src/client/index.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LONG, Sharded, WHY } from '../../cluster/shards/sharded.js';
import { buildOldCommit, LEVEL_9_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';

t.setTimeout(0);

testWithOldBuild(t, 'from feature level 9', async (t) => {
  const build = buildOldCommit('whole', LEVEL_9_COMMIT);
  let program = path.join(build, 'src/cli/main.js');
  const shards = await Sharded.start({ test: t, auth: true, nodeProgram: () => program }, 2);
  const older = await import(pathToFileURL(path.join(build, 'src/client/index.js')).href);
  const login = { endpoints: shards.main.endpoints, authToken: shards.token, deadlineMs: 60_000 };
  await using old = await older.connect(login);
  const accepts = async (shard: string, authToken: string): Promise<boolean> => {
    const connecting = connect({ ...login, endpoints: shards.at(shard).endpoints, authToken });
    const client = await connecting.catch((error) =>
      isHoldfastError(error, 'UNAUTHENTICATED') ? null : Promise.reject(error),
    );
    await client?.close();
    return client !== null;
  };
  const upgrade = async (name: string): Promise<void> => {
    program = compiledFile('src/cli/main.ts');
    await shards.at(name).terminate(1);
    await shards.at(name).restart(1);
    await waitFor('level 10', async () => (await shards.at(name).settled())[0]!.featureLevel >= 10);
  };
  await shards.json('shard', 'move', 'eu/', '--to', 's1');
  const held = await old.acquire('eu/held', LONG);
  await old.auth.grant('app', { verbs: ['lock', 'watch'] }, WHY);
  await old.shard('main').auth.setPrincipal('ann', {}, WHY);
  t.equal((await shards.run('auth', 'principal', 'add', 'ann')).status, 0, 'a repeat reaches s1');
  matchExactly(t, await shards.run('auth', 'principal', 'add', 'ann'), { err: /PRINCIPAL_EXISTS/ });
  const [early, late] = [
    await old.auth.createToken('ann', {}, WHY),
    await old.auth.createToken('ann', {}, WHY),
  ];
  await old.shard('s1').auth.revokeToken(early.id, WHY);
  const url = `${shards.main.httpUrl(1)}/v1/admin/disable`;
  const headers = { authorization: `Bearer ${shards.token}`, 'content-type': 'application/json' };

  await upgrade('main');
  const body = JSON.stringify({ name: 'a', ...WHY });
  t.match(
    await (await fetch(url, { method: 'POST', headers, body })).text(),
    /send this one to every shard/,
  );
  await old.shard('main').auth.revokeToken(late.id, WHY);
  await shards.json('auth', 'role', 'revoke', 'app', 'watch', '--timeout', '60s');
  await old.auth.grant('app', { verbs: ['watch'] }, WHY);
  t.equal((await shards.run('status', '--require-healthy')).status, 0, 'the upgrade can go on');

  await upgrade('s1');
  await waitFor('the revocation', async () => !(await accepts('s1', late.token)));
  const difference = `main and s1 differ in token ${early.id}. Choose`;
  await waitFor('the difference', async () =>
    (await shards.run('shard', 'list')).out.includes(difference),
  );
  const refusal = new RegExp(`would allow more in s1: token ${early.id}`);
  matchExactly(t, await shards.run('shard', 'sync', '--config-from', 'main'), {
    status: 1,
    err: refusal,
  });
  t.notOk(await accepts('s1', early.token));
  await shards.json('shard', 'sync', '--config-from', 's1');
  t.notOk(await accepts('main', early.token));

  t.comment('the released client sends each change to both shards, faster than they exchange them');
  await old.auth.revoke('app', { verbs: ['lock'] }, WHY);
  await old.auth.grant('app', { verbs: ['lock'] }, WHY);
  await waitFor('the exchange', async () => {
    const { sync } = await shards.json('shard', 'list');
    return sync.every(({ peers }: { peers: { differing: number }[] }) => peers[0]?.differing === 0);
  });
  for (const name of ['main', 's1']) {
    const { roles } = await shards.json('auth', 'role', 'list', '--shard', name);
    matchExactly(t, roles[1], { role: 'app', rules: [{ prefix: '', verbs: ['lock', 'watch'] }] });
  }
  await held.renew();
});
