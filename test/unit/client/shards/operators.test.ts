/** The read of the map that precedes a change of the configuration never holds that change up. */
import t from 'tap';
import { LIST_ROWS_MAX } from '../../../../src/limits.js';
import { PENDING_READS_MAX } from '../../../../src/replica/limits.js';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { outcomeOf, times } from '../../replica/access/lone-leader.js';
import { loneShards, WHO } from './lone-shards.js';

const OPTIONS = { ...WHO, deadlineMs: 1_000 };
const TARGET = { scope: 'principal', subject: 'anonymous' } as const;

t.test('an operator who has exceeded a quota can still remove it', async (t) => {
  const { main, run, connect } = loneShards();
  const { node } = main;
  const client = await connect();
  node.root.burst(times(1_000, (at) => node.acquire(`lock/${at}`)));
  await run(client.quotas.set(TARGET, { rate: 1 }, OPTIONS));
  node.pass(2_000);
  const list = operationOf(Commands.List, { limit: LIST_ROWS_MAX });
  t.strictSame(node.root.burst([list, list]).map(outcomeOf).sort(), ['LIMIT rate', 'OK']);
  await t.resolves(run(client.quotas.remove(TARGET, OPTIONS)));
});

t.test('a name can be disabled while the read queue is full', async (t) => {
  const { main, run, connect, fails } = loneShards();
  const client = await connect();
  const get = operationOf(Commands.Get, { name: 'a', atLeastRevision: 2 ** 40 });
  for (const caller of times(4, () => main.node.connect())) {
    caller.send(times(PENDING_READS_MAX / 4, () => get));
  }
  await fails(client.get('a', { deadlineMs: 200 }), 'OVERLOADED');
  await t.resolves(run(client.admin.disable({ name: 'a' }, OPTIONS)));
});
