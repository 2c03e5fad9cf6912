/** Which acquires send the owner that they inherit. */
import { once } from 'node:events';
import t from 'tap';
import { CommandKind, Commands } from '../../../../src/schema/commands.js';
import { advanced, connected, rejected, type TestFixture } from '../fixture.js';

const OWNER_AT = 5 + Commands.Acquire.fields.findIndex(({ name }) => name === 'owner');

/** The lock name and the owner of each acquire that `work` sends. */
async function sentBy(work: (fixture: TestFixture) => Promise<unknown>): Promise<unknown[]> {
  const fixture = await connected();
  const { clock, cluster, client } = fixture;
  await advanced(clock, work(fixture));
  await advanced(clock, client.close());
  const sent = cluster.seen(CommandKind.Acquire);
  return sent.map(({ elements }) => ({ name: elements[5], owner: elements[OWNER_AT] || null }));
}

t.test('sequential and nested acquires inherit the owner', async (t) => {
  const sent = await sentBy(async ({ client }) => {
    await client.withLock('a', { owner: 'o' }, async () => {
      await client.acquire('b');
      await client.withLock('c', () => client.withLock('d', () => undefined));
      await client.withLock('e', { owner: null }, () => client.acquire('f'));
      await client.withOwner('p', () => client.acquire('g'));
      await client.acquire('h');
    });
    await client.acquire('i');
  });
  t.strictSame(sent, [
    { name: 'a', owner: 'o' },
    { name: 'b', owner: 'o' },
    { name: 'c', owner: 'o' },
    { name: 'd', owner: 'o' },
    { name: 'e', owner: null },
    { name: 'f', owner: null },
    { name: 'g', owner: 'p' },
    { name: 'h', owner: 'o' },
    { name: 'i', owner: null },
  ]);
});

t.test('a branch sends no owner beside the wait or the lock of another', async (t) => {
  const sent = await sentBy(({ client }) =>
    client.withOwner('o', async () => {
      await Promise.all([client.withLock('a', () => 1), client.withLock('b', () => 1)]);
      let leave = (): void => undefined;
      let branch: Promise<void> | undefined;
      await new Promise<void>((entered) => {
        branch = client.withLock('c', () => {
          entered();
          return new Promise<void>((resolve) => {
            leave = resolve;
          });
        });
      });
      await client.withLock('d', () => 1);
      leave();
      await branch;
      await client.acquire('e');
      await client.tryAcquire('e');
    }),
  );
  t.strictSame(sent, [
    { name: 'a', owner: 'o' },
    { name: 'b', owner: null },
    { name: 'c', owner: 'o' },
    { name: 'd', owner: null },
    { name: 'e', owner: 'o' },
    { name: 'e', owner: null },
  ]);
});

t.test('an owner has a lock until the cluster has answered its release', async (t) => {
  const sent = await sentBy(({ client, cluster, clock }) =>
    client.withOwner('o', async () => {
      const lease = await client.acquire('a');
      cluster.interfere = ({ command }) =>
        command === CommandKind.Release ? { delayMs: 1_000 } : undefined;
      await rejected(lease.release(100), 'UNKNOWN_OUTCOME');
      await client.acquire('b');
      await new Promise<void>((resolve) => clock.later(2_000, resolve));
      await client.acquire('c');
    }),
  );
  t.strictSame(sent, [
    { name: 'a', owner: 'o' },
    { name: 'b', owner: null },
    { name: 'c', owner: 'o' },
  ]);
});

t.test('an owner keeps a lost lock for as long as the cluster might', async (t) => {
  const sent = await sentBy(({ client, cluster, clock }) =>
    client.withOwner('o', async () => {
      const grant = cluster.grant.bind(cluster);
      cluster.grant = (...given) => {
        const reply = grant(...given);
        return given[0] === 'a' ? { ...reply, fields: [...reply.fields, 1_000, 0] } : reply;
      };
      const lease = await client.acquire('a', { ttlMs: 2_000, holdMsMax: 1_000 });
      await once(lease.signal, 'abort');
      await client.tryAcquire('a');
      await new Promise<void>((resolve) => clock.later(3_000, resolve));
      await client.acquire('b');
    }),
  );
  t.strictSame(sent, [
    { name: 'a', owner: 'o' },
    { name: 'a', owner: null },
    { name: 'b', owner: 'o' },
  ]);
});
