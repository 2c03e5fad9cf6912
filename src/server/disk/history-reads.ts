/**
 * Passes reads of the history to a thread that is started on demand. A read deletes nothing: what
 * it cannot read is logged, and the reader is told where the history goes on.
 */
import { randomInt } from 'node:crypto';
import { Worker } from 'node:worker_threads';
import { messageOf } from '../../collections/error-message.js';
import type { Logger } from '../../observe/logger.js';
import type { HistoryEvents, HistoryRequest, SpanQuery, SpanRequest } from '../../replica/ports.js';
import { emptyPart, type HistoryPart } from '../../wire/client/history.js';
import type { HistorySource } from '../../workers/history-bases.js';
import type { HistoryQuestion, PageReport, SpanReport } from '../../workers/history-thread.js';
import { HISTORY_REST_MS } from '../../workers/limits.js';
import {
  HISTORY_FAULT_LOG_MS,
  HISTORY_IDLE_MS,
  HISTORY_UNSEALED_BYTES_MAX,
  HISTORY_UNSEALED_ENTRIES_MAX,
} from '../limits.js';

const START_SHORTAGES: readonly unknown[] = ['ERR_WORKER_INIT_FAILED', 'EMFILE', 'ENFILE'];

export interface HistoryReadOptions extends HistorySource {
  readonly log: { seal(): Promise<void> };
  readonly logger: Logger;
  /** HISTORY_IDLE_MS by default. */
  readonly idleMs?: number;
}

function keyOf(query: SpanQuery): string {
  return JSON.stringify({ ...query, names: query.names.map(String) });
}

/** Copies the entries after `index` into one buffer. Null if that is too much, or one has gone. */
function entriesAfter(index: number, { head, entryAt }: SpanRequest): Uint8Array[] | null {
  if (head.index - index > HISTORY_UNSEALED_ENTRIES_MAX) return null;
  const entries: Uint8Array[] = [];
  let bytes = 0;
  for (let at = index + 1; at <= head.index; at += 1) {
    const entry = entryAt(at);
    bytes += entry?.length ?? Number.POSITIVE_INFINITY;
    if (entry === undefined || bytes > HISTORY_UNSEALED_BYTES_MAX) return null;
    entries.push(entry);
  }
  const copy = new Uint8Array(bytes);
  let offset = 0;
  return entries.map((entry) => {
    copy.set(entry, offset);
    offset += entry.length;
    return copy.subarray(offset - entry.length, offset);
  });
}

export class HistoryReads {
  /** True once a read has met damage. The owner clears it. */
  hasFailed = false;
  private worker: Worker | null = null;
  private idle: NodeJS.Timeout | undefined;
  /** The first revision of each unanswered read, by its id. */
  private readonly asked = new Map<number, number>();
  /** The unanswered query. */
  private query: SpanQuery | null = null;
  /** Identifies the query and job that the thread can continue without a new replay; '' if none. */
  private jobKey = '';
  private sealedIndex = 0;
  private sealedRevision = 0;
  private sealing: Promise<void> = Promise.resolve();
  private isClosed = false;
  /** The resource error of the last read, '' for none. */
  private shortage = '';
  private faultLoggedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly options: HistoryReadOptions,
    private readonly events: HistoryEvents,
  ) {}

  read(request: HistoryRequest): void {
    const { readId, from, prefix, within, limit, appliedIndex, revision } = request;
    this.asked.set(readId, from);
    const sealed = from > this.sealedRevision ? this.sealUpTo(appliedIndex, revision) : undefined;
    this.postAfter(sealed, () => {
      const ask = { from, prefix, within, limit, sealedIndex: this.sealedIndex };
      return this.asked.has(readId) ? { readId, ask } : null;
    });
  }

  /** Starts a query. A few unsealed entries are sent with it, as a seal would start a segment. */
  findSpans(request: SpanRequest): void {
    const goesOn = keyOf(request.query) === this.jobKey;
    // A job's log ends where it did at its start, so any other query needs a new job.
    const job = goesOn ? request.query.position.job : randomInt(1, 2 ** 40);
    const query = { ...request.query, position: { ...request.query.position, job } };
    this.query = query;
    const unsealed = goesOn ? [] : entriesAfter(this.sealedIndex, request);
    const head = goesOn ? null : { ...request.head, unsealed: unsealed ?? [] };
    const sealed = unsealed === null ? this.sealUpTo(request.head.index, 0) : undefined;
    const spans = { query, limit: request.limit, head };
    this.postAfter(sealed, () => (this.query === query ? { spans } : null));
  }

  /** Stops the thread, because the history's files are being replaced. A later read restarts it. */
  reset(): void {
    this.endWorker('busy');
    this.sealedIndex = 0;
    this.sealedRevision = 0;
  }

  close(): void {
    this.isClosed = true;
    this.endWorker('busy');
  }

  private postAfter(sealed: Promise<void> | undefined, ask: () => HistoryQuestion | null): void {
    const post = (): void => {
      const question = this.isClosed ? null : ask();
      try {
        if (question !== null) this.thread().postMessage(question);
      } catch (error) {
        this.onThreadError(error);
      }
    };
    Promise.resolve(sealed).then(post, (error: unknown) => {
      if (!this.isClosed) throw error;
    });
  }

  /** Applied entries were handed to the log earlier, so after a seal they are all readable. */
  private async sealUpTo(index: number, revision: number): Promise<void> {
    this.sealing = this.sealing.then(() => this.options.log.seal());
    await this.sealing;
    this.sealedIndex = Math.max(this.sealedIndex, index);
    this.sealedRevision = Math.max(this.sealedRevision, revision);
  }

  private thread(): Worker {
    clearTimeout(this.idle);
    if (this.worker !== null) return this.worker;
    const { dataDirectory, clusterId, settings, keys } = this.options;
    const workerData: HistorySource = { dataDirectory, clusterId, settings, keys };
    const worker = new Worker(new URL('../../workers/history-thread.js', import.meta.url), {
      workerData,
    });
    worker.on('message', (report: PageReport | SpanReport) => {
      if (worker === this.worker) this.onReport(report);
    });
    worker.on('error', (error) => {
      if (worker === this.worker) this.onThreadError(error);
    });
    this.worker = worker;
    return worker;
  }

  /** A thread that cannot start says nothing about the history, so its reads are asked again. */
  private onThreadError(error: unknown): void {
    const reason = messageOf(error);
    if (!START_SHORTAGES.includes((error as NodeJS.ErrnoException).code)) {
      this.noteFault(reason);
      this.endWorker('lacks');
      return;
    }
    this.worker = null;
    const [asked, query] = [[...this.asked], this.query];
    const answer = (): void => {
      const trouble = { fault: '', shortage: reason };
      for (const [readId, next] of asked) {
        const page = { rows: [], next, shortage: reason };
        if (this.asked.has(readId))
          this.onReport({ readId, answer: page, resumesAt: 0, ...trouble });
      }
      if (query !== null && query === this.query) this.onReport({ spans: null, ...trouble });
    };
    setTimeout(answer, HISTORY_REST_MS).unref();
  }

  private onReport(report: PageReport | SpanReport): void {
    if (report.fault !== '') this.noteFault(report.fault);
    this.noteShortage(report.shortage);
    const { query } = this;
    if ('spans' in report) this.query = null;
    else this.asked.delete(report.readId);
    if (this.asked.size === 0 && this.query === null) {
      clearTimeout(this.idle);
      const idleMs = this.options.idleMs ?? HISTORY_IDLE_MS;
      this.idle = setTimeout(() => this.endWorker('busy'), idleMs).unref();
    }
    if (!('spans' in report)) this.events.onHistory(report.readId, report.answer, report.resumesAt);
    else if (query !== null) this.onSpans(query, report);
  }

  private onSpans(query: SpanQuery, { spans, shortage }: SpanReport): void {
    this.jobKey = spans?.goesOn ? keyOf({ ...query, position: spans.part.next }) : '';
    if (spans === null) this.failQuery(query, shortage === '' ? 'lacks' : 'busy');
    else this.events.onSpans(spans);
  }

  private failQuery({ position }: SpanQuery, state: HistoryPart['state']): void {
    const next = { ...position, job: 0, revision: state === 'busy' ? position.revision : 0 };
    this.events.onSpans({ part: emptyPart(state, next), shards: [], work: 0 });
  }

  /** Logs a shortage only when it begins. */
  private noteShortage(shortage: string): void {
    const isNew = shortage !== '' && this.shortage === '';
    this.shortage = shortage;
    if (!isNew) return;
    this.options.logger.warn(
      { reason: shortage },
      'the history cannot be read now: the read will be retried',
    );
  }

  /** The same read fails until the repair, so its log line is limited. */
  private noteFault(reason: string): void {
    this.hasFailed = true;
    if (performance.now() - this.faultLoggedMs < HISTORY_FAULT_LOG_MS) return;
    this.faultLoggedMs = performance.now();
    this.options.logger.error(
      { reason },
      'a part of the history cannot be read: run holdfast verify --repair; locks are not affected',
    );
  }

  /** Stops the thread, answers pending reads with null, and a pending query with `state`. */
  private endWorker(state: HistoryPart['state']): void {
    clearTimeout(this.idle);
    const { worker, query } = this;
    this.worker = null;
    this.query = null;
    this.jobKey = '';
    worker?.postMessage(null); // asks it to exit: terminate() can abort the process
    const unanswered = [...this.asked.keys()];
    this.asked.clear();
    if (this.isClosed) return;
    for (const readId of unanswered) this.events.onHistory(readId, null);
    if (query !== null) this.failQuery(query, state);
  }
}
