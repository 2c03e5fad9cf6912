/** A node goes on, and tells the truth, in surroundings that differ from a developer's machine. */

import { getPriority, setPriority } from 'node:os';
import t from 'tap';
import { sampledTraceId } from '../../../src/gateway/http/requests/traceparent.js';
import { LogOutput } from '../../../src/observe/log-output.js';
import { LoopDelays } from '../../../src/observe/loop-delays.js';
import { freeBytesIn } from '../../../src/storage/free-space.js';
import { lowerThreadPriority } from '../../../src/workers/thread-priority.js';
import { matchExactly } from '../../repo/match-exactly.js';

t.test('log lines that a full disk refuses are dropped, and counted afterwards', async (t) => {
  let [text, room] = ['', 9];
  const output = new LogOutput((bytes, offset) => {
    if (room === 0) throw Object.assign(new Error('full'), { code: 'ENOSPC' });
    const piece = Buffer.from(bytes).toString('utf8', offset, offset + room);
    text += piece;
    room -= piece.length;
    return piece.length;
  });
  for (const line of ['first\n', 'second\n', 'third\n']) output.write(line);
  room = 1_000;
  output.write('fourth\n');
  const [first, cut, notice = '', fourth] = text.split('\n');
  t.strictSame([first, cut, fourth], ['first', 'sec', 'fourth']);
  matchExactly(t, JSON.parse(notice), { level: 'warn', lines: 2 });
});

t.test('a stalled reader gets the first lines later, and the count of the others', async (t) => {
  let [text, room] = ['', 4];
  const output = new LogOutput((bytes, offset) => {
    if (room === 0) throw Object.assign(new Error('stalled'), { code: 'EAGAIN' });
    const piece = Buffer.from(bytes).toString('utf8', offset, offset + room);
    text += piece;
    room -= piece.length;
    return piece.length;
  });
  const lines = Array.from({ length: 2_000 }, (_, at) => `${at}`.padEnd(1_023, '.'));
  for (const line of lines) output.write(`${line}\n`);
  t.equal(output.flush(), false);
  room = 2 ** 24;
  t.equal(output.flush(), true);
  const written = text.trimEnd().split('\n');
  matchExactly(t, JSON.parse(written.pop()!), { lines: 2_000 - 1_024 });
  t.strictSame(written, lines.slice(0, 1_024));
});

t.test('every scraper sees a stall for a minute, and an idle loop has no delay', async (t) => {
  const delays = new LoopDelays();
  delays.record(1, 400);
  delays.record(500, 0);
  t.strictSame(delays.read(), { medianMs: 0, p99Ms: 0, maxMs: 400, maxSinceReadMs: 400 });
  matchExactly(t, delays.read(), { maxMs: 400, maxSinceReadMs: 0 });
  delays.record(5_500, 0);
  t.equal(delays.read().maxMs, 0);
});

t.test('free space is counted in blocks, not in transfers', async (t) => {
  const virtiofs = { type: 0x6573_5546, bsize: 1 << 20, bavail: 10 };
  t.equal(freeBytesIn(virtiofs), 40_960);
  t.equal(freeBytesIn({ ...virtiofs, frsize: 512 }), 5_120);
  t.equal(freeBytesIn({ ...virtiofs, type: 0x6969 }), 10 << 20, 'NFS counts in its large blocks');
});

t.test('only a valid, sampled traceparent gives a trace id', async (t) => {
  const [trace, parent] = ['ab'.repeat(16), 'cd'.repeat(8)];
  for (const header of [`00-${trace}-${parent}-01`, `01-${trace}-${parent}-03-more`]) {
    t.equal(Buffer.from(sampledTraceId(header) ?? []).toString('hex'), trace);
  }
  for (const header of [
    '',
    `00-${trace}-${parent}-00`,
    `00-${trace}-${parent}-02`,
    `ff-${trace}-${parent}-01`,
    `00-${trace}-${parent}-01-more`,
    `00-${'0'.repeat(32)}-${parent}-01`,
    `00-${trace}-${'0'.repeat(16)}-01`,
  ]) {
    t.equal(sampledTraceId(header), null, header);
  }
});

t.test('a thread that is already nicer than the background keeps its priority', async (t) => {
  const nice = Math.max(getPriority(), 15);
  setPriority(nice);
  lowerThreadPriority();
  t.equal(getPriority(), nice);
});
