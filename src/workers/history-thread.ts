/** The history thread: answers requests in order, and reports disk damage as a message. */

import { parentPort, workerData } from 'node:worker_threads';
import { messageOf } from '../collections/error-message.js';
import { HistoryBases, type HistorySource, isShortage } from './history-bases.js';
import { QueryRunner, type SpanAnswer, type SpanAsk } from './history-query/query-runner.js';
import { type HistoryAnswer, type HistoryAsk, HistoryReader } from './history-reader.js';
import { HISTORY_CURSORS_MAX, HISTORY_REST_MS } from './limits.js';
import { lowerThreadPriority } from './thread-priority.js';

export type HistoryQuestion =
  | { readonly readId: number; readonly ask: HistoryAsk }
  | { readonly spans: SpanAsk };

/** The damage and the shortage that the thread met during a request; each is '' if none. */
interface Trouble {
  readonly fault: string;
  /** A lack of memory or descriptors, which says nothing about the history. */
  readonly shortage: string;
}

/** The answer to a read. If it is null, `resumesAt` is the next revision to try, or 0. */
export interface PageReport extends Trouble {
  readonly readId: number;
  readonly answer: HistoryAnswer | null;
  readonly resumesAt: number;
}

export interface SpanReport extends Trouble {
  /** Null after a failure. */
  readonly spans: SpanAnswer | null;
}

const source = workerData as HistorySource;
const bases = new HistoryBases(source);
const reader = new HistoryReader(source, bases);
const runner = new QueryRunner(bases);
lowerThreadPriority();

function readPage(readId: number, ask: HistoryAsk): PageReport {
  let answer: HistoryAnswer | null = null;
  try {
    answer = reader.read(ask);
  } catch (error) {
    bases.note(error);
  }
  const resumesAt = answer === null ? reader.resumesAfter(ask.from) : 0;
  return { readId, answer, resumesAt, fault: bases.takeFault(), shortage: answer?.shortage ?? '' };
}

/** Runs a query job. Its replayed state takes the memory of one cursor, so one fewer is kept. */
function readSpans(ask: SpanAsk): SpanReport {
  reader.keepAtMost(HISTORY_CURSORS_MAX - 1);
  let report: SpanReport;
  try {
    const spans = runner.answer(ask);
    report = { spans, fault: bases.takeFault(), shortage: '' };
  } catch (error) {
    const trouble = { [isShortage(error) ? 'shortage' : 'fault']: messageOf(error) };
    report = { spans: null, fault: '', shortage: '', ...trouble };
  }
  if (report.spans?.goesOn !== true) reader.keepAtMost(HISTORY_CURSORS_MAX);
  return report;
}

parentPort?.on('message', (question: HistoryQuestion | null) => {
  if (question === null) process.exit(); // ends this thread only
  const report =
    'spans' in question ? readSpans(question.spans) : readPage(question.readId, question.ask);
  // Delay the reply after a shortage, because the caller retries at once.
  if (report.shortage === '') parentPort?.postMessage(report);
  else setTimeout(() => parentPort?.postMessage(report), HISTORY_REST_MS);
});
