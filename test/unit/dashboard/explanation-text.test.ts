/** The lock panel selects the sentences of a real explanation by their topics. */
import t from 'tap';
import { sentencesOf } from '../../../src/dashboard/locks/explanation-text.js';
import { Commands } from '../../../src/schema/commands.js';
import { explanationOf } from '../../../src/views/explain/lock.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { LoneLeader } from '../replica/access/lone-leader.js';

const node = new LoneLeader();
const explain = () =>
  explanationOf(node.root.call(operationOf(Commands.Explain, { name: 'a' })), 'a');
const unused = explain();
node.root.call(node.acquire('a'));
node.change(Commands.ForceRelease, { name: 'a' });
const lease = node.root.call(node.acquire('a')).fields[0] as Uint8Array;
node.root.call(operationOf(Commands.Downgrade, { lease }, { request: node.id() }));
node.root.call(node.acquire('a', { waitMs: 10_000 }));
const held = explain();
const { topics } = held as { topics: string[] };

t.test('the panel shows the same sentences after they are reworded', async (t) => {
  const shown = sentencesOf({ says: topics, topics });
  t.strictSame(shown, ['cause', 'replacement', 'obstacle', 'forced']);
});

t.test('an explanation says whether the lock is free', async (t) => {
  t.strictSame([unused['is_free'], held['is_free']], [true, false]);
});
