/**
 * Sinks for audit events: a file of JSON lines, or an HTTP URL. An event is delivered once it is on
 * disk or the response status is 2xx. A full disk counts as an unreachable sink.
 */

import type { Json } from '../../views/event-json.js';
import { OptionError } from '../terminal/option-error.js';
import { appendLines, cutTornLine } from './checkpoint.js';
import { headerSource, type SinkHeaders, splitCredentials } from './sink-credentials.js';

/** The events were accepted or refused, or the sink could not be reached. */
export type Delivered = 'taken' | { readonly refused: string } | { readonly unreachable: string };

export interface Sink {
  /** `events` are in revision order. */
  deliver(events: readonly Json[], signal: AbortSignal): Promise<Delivered>;
}

const HTTP_MS_MAX = 10_000;
/** Statuses that mean "try again later" and not a refusal. */
const LATER = new Set([408, 425, 429, 502, 503, 504]);

/**
 * Writes one event per line. After a crash it resumes at the end of the file, without duplicates or
 * torn lines. With `isRetry` it also accepts events older than the file's last one.
 */
export class FileSink implements Sink {
  private last: number;

  constructor(
    private readonly file: string,
    private readonly isRetry = false,
  ) {
    this.last = Math.max(0, ...cutTornLine(file).map(revisionIn));
  }

  async deliver(events: readonly Json[]): Promise<Delivered> {
    const fresh = this.isRetry ? events : events.filter((event) => revisionOf(event) > this.last);
    if (fresh.length === 0) return 'taken';
    const lines = fresh.map((event) => JSON.stringify(event));
    try {
      appendLines(this.file, lines);
    } catch (error) {
      if (!isFull(error)) throw error;
      cutTornLine(this.file);
      return { unreachable: `no space is left for ${this.file}` };
    }
    this.last = Math.max(this.last, ...fresh.map(revisionOf));
    return 'taken';
  }
}

function isFull(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? error.code : '';
  return code === 'ENOSPC' || code === 'EDQUOT';
}

function revisionOf(event: Json): number {
  return Number(event['revision']);
}

function revisionIn(line: string): number {
  return revisionOf(JSON.parse(line) as Json);
}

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
      const text = (await answer.text()).slice(0, 200);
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
