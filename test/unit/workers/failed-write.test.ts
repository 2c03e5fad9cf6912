/**
 * A write that fails on a worker's thread is told from a job that could not be done: the one ends
 * the node (I10), the other is tried again.
 */

import t from 'tap';
import {
  fetchNewest,
  type Job,
  type JobOptions,
  makeDraft,
  type Step,
} from '../../../src/server/disk/snapshot-jobs.js';
import { FailedWrite } from '../../../src/storage/failed-write.js';

/** Drives a job until its first step of this kind, and lets that fail. */
function failAt(job: Job, kind: Step['kind'], error: Error): void {
  let next = job.next();
  while (next.done !== true && next.value.kind !== kind) next = job.next();
  job.throw(error);
}

t.test('a failed write is fatal, and any other error only abandons the job', async (t) => {
  const told: string[] = [];
  const note = (): void => undefined;
  const options = {
    dataDirectory: '/none',
    hashSeeds: new Uint32Array(2),
    snapshotSender: { index: 0 },
    logger: { info: note, warn: note, error: note },
    events: { onDraft: () => told.push('no draft'), onFetched: () => told.push('not fetched') },
    onInstalled: note,
  } as unknown as JobOptions;
  failAt(makeDraft(options, 9, null), 'compact', new Error('its thread has ended'));
  failAt(fetchNewest(options, 2, 9), 'fetch', new Error('the other end closed'));
  t.strictSame(told, ['no draft', 'not fetched']);
  const failure = new FailedWrite('EIO');
  t.throws(() => failAt(makeDraft(options, 9, null), 'compact', failure), failure);
  t.throws(() => failAt(fetchNewest(options, 2, 9), 'fetch', failure), failure);
  t.equal(told.length, 2, 'nobody is told to try again');
});
