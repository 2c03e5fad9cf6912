/** The log thread lives as long as its node: what it is done with does not stay on its heap. */
import { once } from 'node:events';
import { json } from 'node:stream/consumers';
import type { Worker } from 'node:worker_threads';
import t from 'tap';
import { openLog } from '../../../../src/storage/log/log.js';
import { waitFor } from '../../../cluster/harness/wait-for.js';
import { makeEntry } from '../../../conformance/log-driver.js';

const SEGMENTS = 60;
/** The open ones, and a few that the last moments have left. */
const LEFT_MAX = 15;

interface HeapSnapshot {
  readonly snapshot: { readonly meta: { readonly node_fields: readonly string[] } };
  readonly nodes: readonly number[];
  readonly strings: readonly string[];
}

/** How many things of each name live on the heap of a thread. */
async function census(thread: Worker): Promise<(name: string) => number> {
  const { snapshot, nodes, strings } = (await json(await thread.getHeapSnapshot())) as HeapSnapshot;
  const fields = snapshot.meta.node_fields;
  const names = nodes.filter((_, at) => fields[at % fields.length] === 'name');
  return (name) => names.filter((index) => strings[index] === name).length;
}

t.test('dropped segments and served reads leak no memory', async (t) => {
  const started = once(process, 'worker');
  const { log } = await openLog({ directory: t.testdir({}), nodeId: 1, onFatal: t.fail });
  const [thread] = (await started) as [Worker];
  for (let index = 1; index <= SEGMENTS; index += 1) {
    const entries = [makeEntry(index, 1, 100)];
    const plain = { resetTo: 0, truncateFrom: 0, hardState: null, commitIndex: 0 };
    log.append({ ...plain, appendId: index, entries });
    log.read(index, index, index, 1_000);
    await log.seal();
    await log.dropBefore(index);
  }
  const isClean = async (): Promise<boolean> => {
    await log.seal();
    const count = await census(thread);
    t.comment(`${count('LMDBStore')} stores, ${count('Timeout')} timers`);
    return count('LMDBStore') > 0 && count('LMDBStore') + count('Timeout') < 2 * LEFT_MAX;
  };
  await t.resolves(waitFor('the thread to let go', isClean));
  await log.close();
});
