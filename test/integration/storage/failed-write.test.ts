/** A write that fails on a worker thread is reported as such. Needs cc for the fsync shim. */

import path from 'node:path';
import t from 'tap';
import { openLog } from '../../../src/storage/log/log.js';
import { LogDriver } from '../../conformance/log-driver.js';
import { Shim } from '../../shim/fsync-shim.js';
import { Child } from '../../unit/child.js';
import { lockEntry } from '../../unit/storage/snapshots/snapshot-maker.js';

const COMPACTOR = 'test/integration/storage/compactor.ts';
const ENTRIES = 50;

async function fill(directory: string): Promise<void> {
  const onFatal = (reason: string) => t.fail(reason);
  const { log, state } = await openLog({ directory, nodeId: 1, onFatal });
  const driver = new LogDriver({ log, state, setEvents: log.setEvents.bind(log) });
  for (let index = 1; index <= ENTRIES; index += 1) {
    await driver.append({ entries: [lockEntry(index)] });
  }
  await log.seal();
  await log.close();
}

t.test('the pool tells a failed write from a job that could not be done', async (t) => {
  const directory = t.testdir({ data: {} });
  const data = path.join(directory, 'data');
  const shim = new Shim(directory);
  await fill(data);
  const compact = async (index: number): Promise<string> => {
    const child = new Child(t, COMPACTOR, [data, String(index)], shim.environment);
    await child.ended;
    return child.lines.join('\n');
  };
  t.equal(await compact(ENTRIES), `made of ${ENTRIES} entries`);
  t.match(await compact(ENTRIES + 1), /^no snapshot: .*record of index 51 is missing/);
  shim.fail('EIO');
  t.match(await compact(ENTRIES), /^failed write: EIO: .*, fsync$/);
});
