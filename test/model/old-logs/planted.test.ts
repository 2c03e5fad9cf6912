/** The replay of the old logs fails if any condition on an old level gets the rule of level 12. */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import path from 'node:path';
import { Worker } from 'node:worker_threads';
import t from 'tap';
import { projectFile } from '../../repo/paths.js';
import { buildImage, withPatches } from '../../sim/planted/image.js';
import { CONDITIONS } from './conditions.js';
import { RECORDS_DIRECTORY } from './records.js';
import type { Difference } from './replay-worker.js';

t.setTimeout(0);

const image = buildImage(`old-logs-${process.pid}`, []);
t.teardown(() => rmSync(image, { recursive: true, force: true }));

/** A worker loads the modules anew. If a patch breaks one of them, this rejects. */
async function firstDifference(): Promise<Difference> {
  const file = path.join(image, 'test/model/old-logs/replay-worker.js');
  const worker = new Worker(file, { workerData: projectFile(RECORDS_DIRECTORY) });
  const [difference] = await once(worker, 'message');
  await worker.terminate();
  return difference;
}

t.test('without a patch, no log differs', async (t) => {
  t.equal(await firstDifference(), null);
});

for (const condition of CONDITIONS) {
  const { file, find, replace, madeUpOnly, unnoticed } = condition;
  t.test(`${file}: ${find} becomes ${replace}`, async (t) => {
    const found = await withPatches(image, [], [condition], firstDifference);
    if (unnoticed !== undefined) t.equal(found, null, `no log differs. ${unnoticed}`);
    else if (madeUpOnly !== undefined) t.equal(found?.writtenBy, null, `made up. ${madeUpOnly}`);
    else t.type(found?.writtenBy, 'string', `a log of a release differs: ${found?.name}`);
  });
}
