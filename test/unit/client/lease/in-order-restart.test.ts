/** What acquireInOrder does after the cluster has reported a deadlock. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { refusal } from '../fake-cluster.js';
import { advanced, connected } from '../fixture.js';

/** Position of the owner among the elements of an acquire. */
const OWNER = 12;

/** The owners that acquireInOrder of two locks sends if the acquires `refused` get DEADLOCK. */
async function ownersSent(...refused: number[]): Promise<string[]> {
  const { clock, cluster, client } = await connected();
  cluster.interfere = ({ command }) =>
    command === CommandKind.Acquire && refused.includes(cluster.seen(command).length)
      ? { reply: refusal(ErrorCode.Deadlock, ['', 0]) }
      : undefined;
  await advanced(clock, client.acquireInOrder(['a', 'b'], {}));
  await advanced(clock, client.close());
  return cluster.seen(CommandKind.Acquire).map(({ elements }) => String(elements[OWNER] ?? ''));
}

t.test('it joins all queues under one owner, so that cycles through it are found', async (t) => {
  const [, , first, second] = await ownersSent(2);
  t.match(first, /^in-order-/);
  t.equal(second, first);
});

t.test('it starts again if joining all queues closes a cycle', async (t) => {
  t.equal((await ownersSent(2, 4)).length, 6);
});

t.test('it goes on one by one if a quota does not allow all its waits', async (t) => {
  const { clock, cluster, client } = await connected();
  const refusals = new Map([
    [2, refusal(ErrorCode.Deadlock, ['', 0])],
    [4, refusal(ErrorCode.Limit, ['waits'])],
  ]);
  cluster.interfere = ({ command }) => {
    const reply = command === CommandKind.Acquire && refusals.get(cluster.seen(command).length);
    return reply ? { reply } : undefined;
  };
  t.equal((await advanced(clock, client.acquireInOrder(['a', 'b']))).state, 'held');
  await advanced(clock, client.close());
});
