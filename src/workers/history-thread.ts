/** The history thread: answers read requests in order, and reports disk damage as a message. */

import { parentPort, workerData } from 'node:worker_threads';
import {
  type HistoryAnswer,
  type HistoryAsk,
  HistoryReader,
  type HistoryReaderOptions,
} from './history-reader.js';
import { HISTORY_REST_MS } from './limits.js';
import { lowerThreadPriority } from './thread-priority.js';

export interface HistoryQuestion {
  readonly readId: number;
  readonly ask: HistoryAsk;
}

/** A page, null if the events are not retained, or a fault. */
export interface HistoryReport {
  readonly readId: number;
  readonly answer: HistoryAnswer | null;
  readonly fault: string;
}

const reader = new HistoryReader(workerData as HistoryReaderOptions);
lowerThreadPriority();

parentPort?.on('message', (question: HistoryQuestion | null) => {
  if (question === null) process.exit(); // ends this thread only
  const { readId, ask } = question;
  let report: HistoryReport;
  try {
    report = { readId, answer: reader.read(ask), fault: '' };
  } catch (error) {
    reader.forget();
    report = { readId, answer: null, fault: error instanceof Error ? error.message : 'unknown' };
  }
  // Delay the reply after a shortage, because the caller retries at once.
  const restMs = report.answer?.shortage ? HISTORY_REST_MS : 0;
  if (restMs === 0) parentPort?.postMessage(report);
  else setTimeout(() => parentPort?.postMessage(report), restMs);
});
