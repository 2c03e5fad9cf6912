/** Two shards of feature level 9 keep their differences until an operator chooses one side. */
import fs from 'node:fs';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { containing, matchExactly } from '../../repo/match-exactly.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { waitFor } from '../harness/wait-for.js';
import type { DifferingContents } from './archives.js';
import { PATIENT, refusesToken, relocate, Unpacked } from './unpacked.js';

t.test('the differences are reported, and are merged only on request', async (t) => {
  const stored = new Unpacked<DifferingContents>(t, 'differing-shards');
  const { adminToken, revoked, tokens } = stored.contents;
  const start = (name: string) => stored.start(name, adminToken);
  const [main, s1] = await Promise.all([start('data'), start('data-s1')]);
  await relocate(main, s1);
  fs.writeFileSync(stored.at('token'), adminToken);
  const flags = ['--auth-token-file', stored.at('token'), '--timeout', '60s'];
  const shard = (...words: string[]) =>
    runInProcess(['shard', ...words, ...flags], main.endpointList);
  const refusals = () => Promise.all([main, s1].map((each) => refusesToken(each, revoked.token)));
  const endpoints = main.endpoints;
  await using client = await connect({ endpoints, authToken: adminToken, ...PATIENT });
  for (const [name, token] of Object.entries(tokens)) {
    t.equal((await client.get(name, PATIENT)).holder?.token, token, name);
  }

  const isReported = async () => (await shard('list')).out.includes('main and s1 differ');
  await waitFor('the report of the differences', isReported, PATIENT.deadlineMs);
  const { err } = await shard('sync');
  t.match(err, `token ${revoked.id}`);
  t.match(err, 'short/');
  t.strictSame(await refusals(), [false, true], 'the upgrade has merged nothing');
  const widening = containing(`would allow more in s1: token ${revoked.id}`);
  matchExactly(t, await shard('sync', '--config-from', 'main'), { status: 1, err: widening });
  t.strictSame(await refusals(), [false, true]);

  matchExactly(t, await shard('sync', '--config-from', 's1', '--allow-widening'), { status: 0 });
  t.strictSame(await refusals(), [true, true]);
  matchExactly(t, await shard('sync'), { status: 0 }, 'no difference is left');
});
