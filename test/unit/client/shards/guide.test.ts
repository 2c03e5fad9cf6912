/** The hand-over of the guide runs unchanged after an operator has moved its lock. */
import { readFileSync } from 'node:fs';
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { projectFile } from '../../../repo/paths.js';
import { sharded } from './lone-shards.js';

const AsyncFunction = (async () => undefined).constructor as FunctionConstructor;

t.test('the take-over in patterns.md delivers its lease from another shard', async (t) => {
  const page = readFileSync(projectFile('docs/guide/patterns.md'), 'utf8');
  const [, code = ''] = /### Session take-over\n.*?```js\n(.*?)```/s.exec(page) ?? [];
  const { all, main, b, client, run } = await sharded();
  for (const { node } of all) node.change(Commands.ShardLayout, { tablePrefix: 'shards/' });
  main.move('shards/', b);
  const printed: unknown[][] = [];
  const log = (...values: unknown[]): number => printed.push(values);
  await run(new AsyncFunction('client', 'console', code)(client, { log }));
  t.strictSame([printed, await run(client.shardOf('shards/7'))], [[['shards/7', true]], 'b']);
});
