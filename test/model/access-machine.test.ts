/**
 * The production lock machine and the naive one agree on random logs in which several principals
 * work while principals, roles, quotas, settings and authentication itself change.
 */

import t from 'tap';
import { ImageMemory, openImage } from '../../src/workers/state-image.js';
import { sized } from '../repo/size.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison } from './comparison.js';
import { Coverage } from './coverage.js';
import { accessText } from './naive-records.js';
import { accessTextOf } from './production-views.js';
import { REQUIRED_FOR_ACCESS } from './required-coverage.js';

const RUNS_SMOKE = 150;
const ENTRIES_MAX = 150;
const CHUNK_BYTES = 500;
const OPTIONS = { unixSeconds: 1, ageSeconds: 0, revisionFloor: 0, graceMs: 1 };

t.setTimeout(0);

t.test('access commands, reserves and ownership follow the rules', async (t) => {
  const coverage = new Coverage();
  const runs = runsOr(RUNS_SMOKE);
  checkLogs(t, runs, ENTRIES_MAX, 'access', (log) => {
    const comparison = new Comparison(log);
    for (const entry of log.entries) comparison.applyEntry(entry, coverage);
    coverage.addPaths(comparison.naive.paths);
  });
  if (process.env.HOLDFAST_MODEL_REPORT !== undefined) {
    for (const line of coverage.report()) t.comment(line);
  }
  if (runs < RUNS_SMOKE) return;
  t.strictSame(coverage.missing(REQUIRED_FOR_ACCESS), [], 'every answer and path was reached');
});

t.test('a state image and a restored cluster keep the access state', async (t) => {
  const memory = new ImageMemory();
  let enabled = 0;
  checkLogs(t, runsOr(sized(20, 60)), ENTRIES_MAX, 'access', (log) => {
    const comparison = new Comparison(log);
    const { production, naive } = comparison;
    const half = log.entries.length >> 1;
    for (const entry of log.entries.slice(0, half)) comparison.applyEntry(entry, new Coverage());
    const wanted = Buffer.concat(production.snapshot(CHUNK_BYTES));
    const image = memory.tryTake(production.machine);
    // The image must not follow what the machine does after it was taken.
    for (const entry of log.entries.slice(half)) comparison.applyEntry(entry, new Coverage());
    const chunks: Uint8Array[] = [];
    const still = openImage(structuredClone(image ?? {}));
    still.writeSnapshot(CHUNK_BYTES, (chunk) => chunks.push(chunk.slice()));
    if (!Buffer.concat(chunks).equals(wanted)) throw new Error('the image has other rows');

    production.restore(OPTIONS);
    production.restart(CHUNK_BYTES, 3);
    const kept = accessTextOf(production.machine.access);
    if (kept !== accessText(naive.access)) throw new Error(`a restore leaves ${kept}`);
    enabled += Number(naive.access.isEnabled);
  });
  t.ok(enabled > 0, `${enabled} states had authentication on`);
});
