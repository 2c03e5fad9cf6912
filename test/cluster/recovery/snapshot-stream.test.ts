/** A snapshot as server-sent events: an EventSource may lose its connection at any message. */
import t from 'tap';
import { LIST_ROWS_MAX } from '../../../src/limits.js';
import { acquireOperation, grantIn } from '../acceptance/operations.js';
import { Cluster } from '../harness/cluster.js';
import { SseClient } from '../harness/http-client.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import { waitFor } from '../harness/wait-for.js';

t.test('I9: there is no id to resume from until the snapshot is whole', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 1 });
  const caller = new LeaderCaller(cluster);
  t.teardown(() => caller.close());
  const acquire = (name: string) => acquireOperation(name, name, 600_000);
  await caller.callAll(Array.from({ length: LIST_ROWS_MAX + 1 }, (_, at) => acquire(`n/${at}`)));
  const stream = new SseClient(`${cluster.httpUrl(1)}/v1/watch?snapshot=true`);
  t.teardown(() => stream.close());
  await waitFor('both parts', () => stream.events.length === 2);
  const { token } = grantIn(await caller.call(acquire('later')));
  await waitFor('the event', () => stream.events.length === 3);
  const begun = stream.messages.slice(0, 2).map(({ id, event, data }) => [id, event, data.first]);
  t.strictSame(begun, [
    ['', 'snapshot', true],
    ['', 'snapshot', false],
  ]);
  t.equal(stream.events[2]?.id, String(token));
});
