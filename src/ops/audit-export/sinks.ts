/**
 * Sinks for audit events: a file of JSON lines, or an HTTP URL. An event is delivered once it is on
 * disk or the response status is 2xx. A full disk counts as an unreachable sink.
 */

import { readStart } from '../../net/read-start.js';
import type { Json } from '../../views/event-json.js';
import { printableJson } from '../../views/shell-quote.js';
import { OptionError } from '../terminal/option-error.js';
import { appendLines, cutTornLine, lastLinesWith } from './checkpoint.js';
import { headerSource, type SinkHeaders, splitCredentials } from './sink-credentials.js';

/** The events were accepted or refused, or the sink could not be reached. */
export type Delivered = 'taken' | { readonly refused: string } | { readonly unreachable: string };

export interface Sink {
  /** `events` are of one cluster, in revision order. */
  deliver(events: readonly Json[], signal: AbortSignal): Promise<Delivered>;
}

const HTTP_MS_MAX = 10_000;
/** Statuses that mean "try again later" and not a refusal. */
const LATER = new Set([408, 425, 429, 502, 503, 504]);

const OPENING = '{"id":"';

/**
 * Writes one event per line. After a crash it resumes at the end of the file, without duplicates or
 * torn lines. With `isRetry` it also accepts events older than their cluster's last one.
 */
export class FileSink implements Sink {
  /** The highest revision in the file, by the part of the events' ids that names the cluster. */
  private readonly last = new Map<string, number>();

  constructor(
    private readonly file: string,
    private readonly isRetry = false,
  ) {
    this.remember(cutTornLine(file, OPENING).map((line) => JSON.parse(line) as Json));
  }

  async deliver(events: readonly Json[]): Promise<Delivered> {
    const fresh = this.isRetry ? events : events.filter((event) => this.isFresh(event));
    if (fresh.length === 0) return 'taken';
    const lines = fresh.map((event) => printableJson(event));
    try {
      appendLines(this.file, lines);
    } catch (error) {
      if (!isFull(error)) throw error;
      cutTornLine(this.file, OPENING);
      return { unreachable: `no space is left for ${this.file}` };
    }
    this.remember(fresh);
    return 'taken';
  }

  private isFresh(event: Json): boolean {
    const cluster = clusterOf(event);
    if (!this.last.has(cluster)) {
      // Search backwards, because events of other shards may follow this shard's last line.
      const lines = lastLinesWith(this.file, OPENING + cluster);
      this.last.set(cluster, 0);
      this.remember(lines.map((line) => JSON.parse(line) as Json));
    }
    return revisionOf(event) > (this.last.get(cluster) ?? 0);
  }

  private remember(events: readonly Json[]): void {
    for (const event of events) {
      const cluster = clusterOf(event);
      this.last.set(cluster, Math.max(this.last.get(cluster) ?? 0, revisionOf(event)));
    }
  }
}

function isFull(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? error.code : '';
  return code === 'ENOSPC' || code === 'EDQUOT';
}

function revisionOf(event: Json): number {
  return Number(event['revision']);
}

/** An id is `CLUSTER-REVISION`. */
function clusterOf(event: Json): string {
  return String(event['id']).replace(/\d+$/, '');
}

/** An answer of up to this size is read to its end, so that its connection can be used again. */
const ANSWER_BYTES_MAX = 64 * 1_024;

/** POST of `{"events":[…]}`; a single event has its id as Idempotency-Key. */
export class HttpSink implements Sink {
  constructor(
    private readonly url: string,
    private readonly moreHeaders: () => SinkHeaders = () => ({}),
  ) {}

  async deliver(events: readonly Json[], signal: AbortSignal): Promise<Delivered> {
    const headers: Record<string, string> = { 'content-type': 'application/json' };
    if (events.length === 1) headers['idempotency-key'] = String(events[0]?.['id']);
    // Node 20 may collect a timeout signal that only AbortSignal.any refers to, so it never fires.
    const request = new AbortController();
    const stop = (): void => request.abort(signal.reason);
    const timeOut = (): void => request.abort(new Error(`no answer within ${HTTP_MS_MAX} ms`));
    const timer = setTimeout(timeOut, HTTP_MS_MAX);
    signal.addEventListener('abort', stop);
    if (signal.aborted) stop();
    try {
      const answer = await fetch(this.url, {
        method: 'POST',
        headers: { ...headers, ...this.moreHeaders() },
        body: JSON.stringify({ events }),
        redirect: 'error',
        signal: request.signal,
      });
      const start = answer.body && (await readStart(answer.body, ANSWER_BYTES_MAX));
      const text = start?.text.slice(0, 200) ?? '';
      if (answer.ok) return 'taken';
      const reason = `${answer.status} ${text}`.trim();
      return LATER.has(answer.status) ? { unreachable: reason } : { refused: reason };
    } catch (error) {
      return { unreachable: reasonOf(error) };
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', stop);
    }
  }
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { cause } = error;
  return cause instanceof Error ? cause.message : error.message;
}

/** An HTTP sink for an http or https URL, and a file sink for anything else. */
export function sinkOf(target: string, isRetry = false, headerFile?: string): Sink {
  if (!/^\s*https?:\/\//i.test(target)) {
    if (headerFile === undefined) return new FileSink(target, isRetry);
    throw new OptionError('--header-file', 'needs an http or https URL as --to');
  }
  const { url, headers } = splitCredentials(target);
  const fromFile = headerFile === undefined ? undefined : headerSource(headerFile);
  return new HttpSink(url, () => ({ ...headers, ...fromFile?.() }));
}
