/** Ages go on rising while a cluster writes no entries. */
import t from 'tap';
import { Commands } from '../../../src/schema/commands.js';
import { explanationOf } from '../../../src/views/explain/lock.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { LoneLeader } from './access/lone-leader.js';

t.test('explain and audit count the time of an idle cluster', async (t) => {
  const node = new LoneLeader({ resultRetentionMs: 1_000 });
  const lease = node.root.call(node.acquire('a')).fields[0] as Uint8Array;
  const released = node.root.call(operationOf(Commands.Release, { lease })).clusterTimeMs;
  node.pass(2_000);
  const entries = node.log.length;
  node.pass(178_000);
  t.equal(node.log.length, entries, 'it is idle');
  const reply = node.root.call(operationOf(Commands.Explain, { name: 'a' }));
  t.match(String(explanationOf(reply, 'a')['says']), /Last event: ended .*, 3m\S* ago/);
  const page = node.root.call(operationOf(Commands.Audit, { revision: 1 }));
  t.equal(Math.round((page.clusterTimeMs - released) / 1_000), 180);
});
