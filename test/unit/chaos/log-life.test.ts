/** Each rule that `npm run chaos -- --log-life` adds is shown a fault. */

import t from 'tap';
import { ErrorCode, HoldfastError } from '../../../src/client/errors.js';
import { createLogger } from '../../../src/observe/logger.js';
import { discardDraft, type JobOptions } from '../../../src/server/disk/snapshot-jobs.js';
import { DiskTimeline } from '../../chaos/disk-timeline.js';
import { GatheredStream, isPassing } from '../../chaos/gathered-stream.js';
import { checkLived, type Lived } from '../../chaos/log-life.js';

function line(message: string, fields: object): string {
  return `${JSON.stringify({ level: 'info', ...fields, message })}\n`;
}

const MADE = line('made a snapshot', { index: 10 });
const FETCHED = line('fetched a snapshot', { index: 20 });

function said(more: Partial<Lived>): string {
  const rows = ['removed', 'added', 'promoted'].map((cause) => ({
    type: 'members',
    cause,
    place: 1,
  }));
  const timelines = [new DiskTimeline(MADE + FETCHED, true)];
  const lived = { runMs: 300_000, nodeIds: [1], replacedIds: [1], timelines, rows };
  return checkLived({ ...lived, ...more }).problems.join('\n');
}

t.test('a long run must replace every node and bring one back by a snapshot', async (t) => {
  t.equal(said({}), '');
  t.match(said({ nodeIds: [1, 2] }), /node 2 was not replaced/);
  t.match(said({ timelines: [new DiskTimeline(FETCHED, true)] }), /no node that fell behind/);
  t.match(said({ rows: [] }), /asked for: removed 1, added 1, promoted 1/);
  t.equal(said({ runMs: 1_000, nodeIds: [1, 2], timelines: [] }), '');
});

t.test('a snapshot that the product discards fails a run of any length', async (t) => {
  let output = '';
  const logger: JobOptions['logger'] = createLogger(
    'info',
    {},
    { write: (text) => (output += text) },
  );
  discardDraft({ logger } as JobOptions, 10, 'ab').next();
  const timeline = new DiskTimeline(output, false);
  t.equal(timeline.discarded, 1);
  t.match(said({ runMs: 1_000, timelines: [timeline] }), /discarded/);
});

t.test('only a snapshot install or a damaged disk excuses missing history', async (t) => {
  const after = (text: string): number[] => {
    const { historyBaseIndex, problems } = new DiskTimeline(MADE + text, false);
    return [historyBaseIndex, problems.length];
  };
  t.same(after(FETCHED), [20, 0]);
  t.same(after(line('restored a snapshot', { index: 10 })), [0, 0]);
  t.same(after(line('restored a snapshot', { index: 20 })), [20, 0]);
  t.same(after(line('the history cannot be read: …', { reason: 'EIO' })), [10, 0]);
  t.same(after(line('the history cannot be read: …', { reason: 'missing' })), [0, 1]);
});

t.test('collected rows keep their gaps, and conflicts at a revision are found', async (t) => {
  const gathered = new GatheredStream();
  gathered.take(1, [{ revision: 3 }]);
  gathered.take(2, [{ revision: 1 }, { revision: 3 }]);
  t.same([gathered.rows, gathered.verdict.problems], [[{ revision: 1 }, { revision: 3 }], []]);
  gathered.take(3, [{ revision: 1, name: 'a' }]);
  t.match(gathered.verdict.problems.join(), /node 3 tells/);
});

t.test('a read that times out is repeated, and one that is refused is not', async (t) => {
  t.ok(isPassing(new HoldfastError(ErrorCode.DeadlinePassed)));
  t.notOk(isPassing(new HoldfastError(ErrorCode.BadRequest)));
});
