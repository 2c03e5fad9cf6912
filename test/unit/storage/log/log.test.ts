/**
 * The log on LMDB does what every log does, with segments so small that every rule crosses some.
 */

import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { openLog } from '../../../../src/storage/log/log.js';
import { logConformance } from '../../../conformance/log-port.js';
import { sized } from '../../../repo/size.js';

let directories = 0;

function makeStorage(directory: string, segmentBytesMax: number, usesTail = false) {
  directories += 1;
  const own = path.join(directory, String(directories));
  return {
    open: async () => {
      const { log, state } = await openLog({
        directory: own,
        nodeId: 1,
        segmentBytesMax,
        onFatal: (reason) => t.fail(reason),
      });
      if (usesTail) await log.useTail();
      return { log, state, setEvents: log.setEvents.bind(log) };
    },
  };
}

t.test('the log conforms with small segments', async (t) => {
  const directory = t.testdir({});
  logConformance(t, () => makeStorage(directory, 2_000), sized(3, 6));
});

t.test('the log conforms with segments of full size', async (t) => {
  const directory = t.testdir({});
  logConformance(t, () => makeStorage(directory, 64 << 20), sized(1, 3));
  t.teardown(() => fs.rmSync(directory, { recursive: true, force: true }));
});

t.test('the log conforms with a write-ahead tail', async (t) => {
  const directory = t.testdir({});
  logConformance(t, () => makeStorage(directory, 20_000, true), sized(1, 6));
});
