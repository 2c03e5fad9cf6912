/** A few power cuts of a short recording of three real nodes. Needs cc for the recorder. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { proveComplete } from './replay.js';
import { makeScratch, run } from './run.js';
import { BRIEF } from './scenario.js';

const STATES = 40;

t.test('every state holds what was acknowledged', async (t) => {
  const recording = makeScratch();
  t.teardown(() => fs.rmSync(recording, { recursive: true, force: true }));
  const options = { scenario: BRIEF, seed: 1, states: STATES, real: 3 };
  const report = await run(recording, { ...options, isEnough: () => false, say: () => undefined });
  t.strictSame(report.faults, []);
  t.strictSame([report.opened, report.started, report.clusterCuts], [STATES, 3, 1]);
  t.ok(report.cutTwice > 0, 'some were cut again during their recovery');
  for (const topic of BRIEF.topics) t.ok(report.openedBy.has(topic), topic);

  // The real nodes have since changed the disks without the recorder.
  const root = path.join(recording, 'disks');
  t.throws(() => proveComplete(recording, root), /the recorder missed/);
});
