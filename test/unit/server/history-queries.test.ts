/** The history thread gives each query its own answer, and lets each of them finish. */
import t, { type Test } from 'tap';
import { createLogger } from '../../../src/observe/logger.js';
import type { SpanPage, SpanQuery } from '../../../src/replica/ports.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { HistoryReads } from '../../../src/server/disk/history-reads.js';
import { FIRST_POSITION, type HistoryPart } from '../../../src/wire/client/history.js';
import { LoneLeader } from '../replica/access/lone-leader.js';
import { CLUSTER_ID } from '../storage/snapshots/snapshot-maker.js';
import { Member } from '../workers/history-members.js';
import { hold } from '../workers/past.js';

function queryOf(name: string, position = FIRST_POSITION): SpanQuery {
  const range = { sinceMs: 0, untilMs: Number.MAX_SAFE_INTEGER };
  return { names: [Buffer.from(name)], isPrefix: false, ...range, position, shard: 0 };
}

async function readsOf(t: Test, node: LoneLeader, sealed = Promise.resolve()) {
  const { directory } = await new Member(t.testdir({}), node.log).write(t, []);
  let onSpans = (_page: SpanPage): void => undefined;
  const reads = new HistoryReads(
    {
      ...{ dataDirectory: directory, clusterId: CLUSTER_ID, settings: defaultSettings() },
      logger: createLogger('error', {}, { write: () => undefined }),
      log: { seal: () => sealed },
    },
    { onHistory: () => undefined, onSpans: (page) => onSpans(page) },
  );
  t.teardown(() => reads.close());
  const find = (query: SpanQuery, limit = 10, index = node.log.length) =>
    new Promise<HistoryPart>((resolve) => {
      onSpans = ({ part }) => resolve(part);
      const head = { index, offsetMs: 0, isCurrent: true };
      reads.findSpans({ query, limit, head, entryAt: () => undefined });
    });
  const finish = async (query: SpanQuery, limit?: number, index?: number) => {
    let part = await find(query, limit, index);
    while (part.state === 'busy')
      part = await find({ ...query, position: part.next }, limit, index);
    return part;
  };
  return { reads, find, finish };
}

const namesIn = ({ spans }: HistoryPart) => spans.map((row) => (row as string[])[1]).join();

t.test('a query that is asked again after a reset is answered once', async (t) => {
  const node = new LoneLeader();
  for (const name of ['a', 'b']) hold(node, name);
  let endSeal = (): void => undefined;
  const sealed = new Promise<void>((resolve) => {
    endSeal = resolve;
  });
  const { reads, find, finish } = await readsOf(t, node, sealed);
  const query = queryOf('a');
  const first = find(query);
  reads.reset();
  t.equal((await first).state, 'busy');
  const second = finish(query);
  endSeal();
  t.equal(namesIn(await second), 'a');
  t.equal(namesIn(await finish(queryOf('b'))), 'b');
});

t.test('a job does not go on for another caller, whose log is longer', async (t) => {
  const node = new LoneLeader();
  for (const name of ['a', 'a']) hold(node, name);
  const earlier = node.log.length;
  hold(node, 'a');
  const { finish } = await readsOf(t, node);
  const { next, created_ms: createdMs } = await finish(queryOf('a'), 1, earlier);
  const own = await finish(queryOf('a', next));
  t.strictSame([namesIn(own), createdMs > 0, own.created_ms], ['a', true, 0]);
  await finish(queryOf('a'), 1, earlier);
  t.equal(namesIn(await finish(queryOf('a', { ...next, job: 0 }))), 'a,a');
});
