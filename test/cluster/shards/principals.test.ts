/** The command line shows a principal's number with its shard, and its use in all shards. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { LONG, Sharded } from './sharded.js';

const shards = await Sharded.start({ test: t, auth: true }, 1);
// A new shard gets the principals in the order of their names.
for (const name of ['worker', 'billing']) {
  await shards.json('auth', 'principal', 'add', name, '--role', 'admin');
}
await shards.add('s1');
await shards.json('shard', 'move', 'eu/', '--to', 's1', '--yes');
const { token: authToken } = await shards.json('auth', 'token', 'create', 'worker');
const worker = await connect({ endpoints: shards.main.endpoints, authToken });
t.teardown(() => worker.close({ releaseAll: true }));

async function listedWorker() {
  const { principals } = await shards.json('auth', 'principal', 'list');
  return principals.find(({ principal }: { principal: string }) => principal === 'worker');
}

t.test('each command that shows a number names the shard that it belongs to', async (t) => {
  await worker.acquire('eu/job', LONG);
  const { numbers, usage } = await listedWorker();
  t.equal(usage.leases, 1);
  const principal = numbers.s1;
  t.match(
    (await shards.run('auth', 'principal', 'list')).out,
    `main:${numbers.main},s1:${principal}`,
  );
  const held = { shard: 's1', holder: { principal } };
  matchExactly(t, await shards.json('get', 'eu/job'), held);
  matchExactly(t, await shards.json('ls'), { locks: [held] });
  matchExactly(t, await shards.json('explain', 'eu/job'), held);
  t.match((await shards.run('explain', 'eu/job')).out, 'those of the shard s1');
  const { out } = await shards.run('admin', 'force-release', 'eu/job', '--any', '--reason', 'r');
  t.match(out, `of principal ${principal} of the shard s1 is ended`);
});

t.test('the lists of principals and tokens name a shard that does not answer', async (t) => {
  await shards.at('s1').kill(1);
  for (const kind of ['principal', 'token']) {
    const end = await shards.run('auth', kind, 'list', '--json');
    t.strictSame(JSON.parse(end.out).missing_shards, ['s1']);
    t.match(end.err, 'no answer from s1');
  }
});
