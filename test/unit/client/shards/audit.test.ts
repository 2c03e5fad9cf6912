/** An audit stream of the whole cluster does not go on with one shard once there are several. */
import t from 'tap';
import type { AuditPage } from '../../../../src/client/index.js';
import { loneShards } from './lone-shards.js';

async function drain(pages: AsyncIterable<AuditPage>, names: string[] = []): Promise<string[]> {
  for await (const { events } of pages) names.push(...events.map(({ name }) => name));
  return names;
}

for (const prefix of ['', 'jobs/']) {
  t.test(`a running stream of '${prefix}' ends when a shard is added`, async (t) => {
    const { run, fails, connect, join } = loneShards();
    const [reader, writer] = [await connect(), await connect()];
    await run(writer.acquire('jobs/1'));
    const pages = reader.audit({ prefix, from: 'oldest' })[Symbol.asyncIterator]();
    const first = await run(pages.next());
    t.equal(first.value.events.at(-1).name, 'jobs/1');
    join();
    const error = await fails(drain({ [Symbol.asyncIterator]: () => pages }), 'CROSS_SHARD');
    t.match(error.message, /client\.shard\(name\)/);
  });
}

t.test('a client from before the shards starts no stream of only one', async (t) => {
  const { run, fails, connect, join } = loneShards();
  const early = await connect();
  join();
  const client = await connect();
  await run(client.acquire('jobs/1'));
  await fails(drain(early.audit({ follows: false })), 'CROSS_SHARD');
  const names = await run(drain(early.shard('main').audit({ from: 'oldest', follows: false })));
  t.ok(names.includes('jobs/1'));
});
