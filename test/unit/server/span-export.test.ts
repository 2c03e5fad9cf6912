/** Spans as a collector gets them, and a collector that does not take them. */

import t, { type Test } from 'tap';
import { createLogger } from '../../../src/observe/logger.js';
import { Connection } from '../../../src/replica/connections/connection.js';
import type { Transport } from '../../../src/replica/ports.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { SPANS_WAITING_MAX, SpanExport } from '../../../src/server/tracing/span-export.js';
import { TracedRequest } from '../../../src/server/tracing/traced-requests.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { useVirtualTime } from '../virtual-time.js';
import { Collector } from './collector.js';

const TRACE_ID = '0af7651916cd43dd8448eb211c80319c';

function exportTo(t: Test, url: string, lines: string[] = [], ratio = 1): SpanExport {
  useVirtualTime(t);
  const logger = createLogger('info', {}, { write: (line) => lines.push(line) });
  return new SpanExport({ url, ratio, nodeId: 3, clusterId: 'ab', version: '1.2.3', logger });
}

/** Lets the batch delay of 1 s pass, and waits for the collector's answer. */
async function sendUntil(t: Test, what: string, isAnswered: () => boolean): Promise<void> {
  useVirtualTime(t).advance(1_000);
  await waitFor(what, isAnswered);
}

function requestOf(code: number, change: Partial<TracedRequest> = {}): TracedRequest {
  const connection = new Connection(1, 1, {} as Transport, '');
  const trace = Buffer.from(TRACE_ID, 'hex');
  const now = performance.now();
  const request = new TracedRequest(
    connection,
    1,
    CommandKind.Acquire,
    trace,
    Buffer.alloc(0),
    now - 50,
  );
  const times = { appendedMs: now - 40, appliesMs: now - 15, repliedMs: now };
  return Object.assign(request, times, { code, index: 41, isDecided: true }, change);
}

t.test('leader, commit and apply go to the collector under the trace id', async (t) => {
  const collector = await Collector.open(t);
  const spans = exportTo(t, `${collector.url}/v1/traces`);
  const wallMs = 1_700_000_000_000;
  const wallClock = t.capture(Date, 'now', () => wallMs);
  spans.onAnswered(requestOf(ErrorCode.Ok));
  wallClock.restore();
  await spans.close();
  t.same(collector.paths, ['/v1/traces']);
  t.same(
    collector.of(TRACE_ID).map(({ name, kind, status }) => [name, kind, status]),
    [
      ['leader acquire', 2, 0],
      ['commit', 1, 0],
      ['apply', 1, 0],
    ],
    'OTLP counts kinds from 1: internal, server',
  );
  const [leader, commit, apply] = collector.spans;
  t.equal(leader?.parentSpanId, '');
  t.equal(commit?.parentSpanId, leader?.spanId);
  t.equal(apply?.parentSpanId, leader?.spanId);
  t.equal(leader?.service, 'holdfast');
  t.equal(leader?.instance, '3');
  t.equal(leader?.attributes.get('holdfast.code'), 'OK');
  t.equal(Number(commit?.attributes.get('holdfast.log_index')), 41);
  const lasts = collector.spans.map(({ fromMs, toMs }) => Math.round(toMs - fromMs));
  t.same(lasts, [50, 25, 15]);
  t.equal(Math.round(leader?.toMs ?? 0), wallMs, 'on the wall clock it is now');
  t.same(spans.counts, { sent: 3, failed: 0, dropped: 0, isFailing: false });
});

t.test('the spans of a request nest though the wall clock moves between them', async (t) => {
  const collector = await Collector.open(t);
  const spans = exportTo(t, `${collector.url}/v1/traces`);
  let wallMs = Date.now();
  const clock = t.capture(Date, 'now', () => {
    wallMs += 1_000;
    return wallMs;
  });
  spans.onAnswered(requestOf(ErrorCode.Ok));
  clock.restore();
  await spans.close();
  const [leader, commit, apply] = collector.spans;
  t.equal(commit!.toMs, apply!.fromMs);
  t.equal(apply!.toMs, leader!.toMs);
});

t.test('a refusal has no commit span, and only failures are marked as errors', async (t) => {
  const collector = await Collector.open(t);
  const spans = exportTo(t, `${collector.url}/v1/traces`);
  spans.onAnswered(requestOf(ErrorCode.NotLeader, { appliesMs: 0 }));
  spans.onAnswered(requestOf(ErrorCode.LockBusy, { appliesMs: 0, index: 0 }));
  spans.onAnswered(requestOf(-1, { appliesMs: 0 }));
  spans.onWaited(requestOf(ErrorCode.Queued, { waitedMs: performance.now(), waitCode: 0 }));
  await spans.close();
  t.same(
    collector.spans.map(({ name, status, attributes }) => {
      return [name, status, attributes.get('holdfast.code')];
    }),
    [
      ['leader acquire', 2, 'NOT_LEADER'],
      ['leader acquire', 0, 'LOCK_BUSY'],
      ['leader acquire', 2, 'HUNG_UP'],
      ['wait', 0, 'OK'],
    ],
  );
});

t.test('a failing collector loses spans, and is logged once and on recovery', async (t) => {
  const collector = await Collector.open(t);
  collector.status = 400;
  const lines: string[] = [];
  const spans = exportTo(t, `${collector.url}/v1/traces`, lines);
  t.teardown(() => spans.close());
  for (const failed of [3, 6]) {
    spans.onAnswered(requestOf(ErrorCode.Ok));
    await sendUntil(t, 'the refusal', () => spans.counts.failed === failed);
  }
  matchExactly(t, spans.counts, { sent: 0, failed: 6, isFailing: true });
  collector.status = 200;
  spans.onAnswered(requestOf(ErrorCode.Ok));
  await sendUntil(t, 'the spans', () => spans.counts.sent === 3);
  t.equal(spans.counts.isFailing, false);
  t.equal(lines.filter((line) => line.includes('does not take spans')).length, 1);
  t.equal(lines.filter((line) => line.includes('takes spans again')).length, 1);
});

t.test('spans that the collector rejects in a partial success count as failed', async (t) => {
  const collector = await Collector.open(t);
  const lines: string[] = [];
  const spans = exportTo(t, `${collector.url}/v1/traces`, lines);
  t.teardown(() => spans.close());
  for (const [partialSuccess, sent, failed, isFailing] of [
    [{ rejectedSpans: '2', errorMessage: 'too old' }, 1, 2, true],
    [{ rejectedSpans: 99 }, 1, 5, true],
    [{ errorMessage: 'only a hint' }, 4, 5, false],
    [{ rejectedSpans: -1 }, 7, 5, false],
    [undefined, 10, 5, false],
  ] as const) {
    collector.answer = { partialSuccess };
    spans.onAnswered(requestOf(ErrorCode.Ok));
    await sendUntil(
      t,
      'the answer',
      () => spans.counts.sent + spans.counts.failed >= sent + failed,
    );
    t.strictSame(spans.counts, { sent, failed, dropped: 0, isFailing });
  }
  t.match(lines[0], /too old.*does not take spans/);
});

t.test('a ratio keeps or drops all spans of a trace, by its id', async (t) => {
  const collector = await Collector.open(t);
  const spans = exportTo(t, `${collector.url}/v1/traces`, [], 0.5);
  const [low, high] = ['1'.padStart(32, '0'), 'f'.repeat(8).padStart(32, '0')];
  for (const id of [low, high]) {
    const request = requestOf(ErrorCode.Ok, { traceId: Buffer.from(id, 'hex') });
    spans.onAnswered(request);
    spans.onWaited(request);
  }
  await spans.close();
  t.strictSame([collector.of(low).length, collector.of(high).length], [4, 0]);
});

t.test('the span queue is bounded, and closing does not wait for a hung collector', async (t) => {
  const collector = await Collector.open(t);
  const release = collector.hold();
  const spans = exportTo(t, `${collector.url}/v1/traces`);
  const request = requestOf(ErrorCode.Ok, { appliesMs: 0 });
  for (let at = 0; at < SPANS_WAITING_MAX + 5; at += 1) spans.onAnswered(request);
  t.equal(spans.counts.dropped, 5);
  const closing = spans.close();
  useVirtualTime(t).advance(1_000);
  await t.resolves(closing, 'it gives up after 1 s');
  t.equal(spans.counts.sent, 0);
  release();
  await waitFor('the spans that waited', () => spans.counts.sent === SPANS_WAITING_MAX);
});
