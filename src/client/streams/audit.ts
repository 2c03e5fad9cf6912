/**
 * The audit stream as an async iterable of pages. Any process can resume from a page's checkpoint,
 * at any node, without skipping or repeating an event.
 */
import { AUDIT_ROWS_MAX } from '../../limits.js';
import { AUDIT_ROW } from '../../schema/rows/event-rows.js';
import type { Json } from '../../views/event-json.js';
import {
  checkFlag,
  checkInteger,
  checkOptions,
  checkSignal,
  propertyOf,
  shown,
} from '../arguments.js';
import { checkMs } from '../call-options.js';
import type { ClientContext } from '../context.js';
import { badRequest, clientClosed, type HoldfastError, isHoldfastError } from '../errors.js';
import { checkPrefix } from '../options.js';
import { viewOf } from '../row-reader.js';
import type { AuditEvent } from '../row-views.js';
import { markShard } from '../shards/shard-mark.js';
import { AuditPages, type AuditPlan, type PageRequest, type WirePage } from './audit-pages.js';
import { MemberCalls } from './member-calls.js';

/** A consumer's position in the stream. Store it as JSON. */
export interface AuditCheckpoint {
  /** 32 hexadecimal digits: revisions of another cluster mean nothing here. */
  readonly clusterId: string;
  /** The first revision that has not been delivered. */
  readonly nextRevision: number;
  readonly prefix: string;
}

/** A batch of events with the checkpoint after them. */
export interface AuditPage {
  /** In the order of their revisions; empty where nothing below the prefix happened. */
  readonly events: readonly AuditEvent[];
  /** Store it once the events are dealt with. */
  readonly checkpoint: AuditCheckpoint;
  /** Oldest revision that the node has, and the newest. */
  readonly oldestRevision: number;
  readonly revision: number;
}

/** Which events. */
export interface AuditOptions {
  /** Only locks whose name starts so; absent: all. */
  readonly prefix?: string;
  /** First revision, or 'oldest': the oldest that any member keeps. Absent: from now on. */
  readonly from?: number | 'oldest';
  /** Resumes after the page with this checkpoint. Excludes `from` and `prefix`. */
  readonly checkpoint?: AuditCheckpoint;
  /** If false, the stream ends once it has caught up. */
  readonly follows?: boolean;
  /** Events a page, 1 … 512; default 512. */
  readonly pageSize?: number;
  /** Milliseconds without any node's page after which it ends with an error; absent: never. */
  readonly deadlineMs?: number;
  /** Ends the iteration. */
  readonly signal?: AbortSignal | null | undefined;
}

/** Called after each page, also one that is not yielded. It may end the stream with an error. */
export type AfterPage = (request: PageRequest, page: WirePage, isLast: boolean) => Promise<void>;

const OPTIONS: readonly (keyof AuditOptions)[] = [
  'prefix',
  'from',
  'checkpoint',
  'follows',
  'pageSize',
  'deadlineMs',
  'signal',
];
const WAIT_MS = 5_000;
const DEADLINE_MS_MAX = 3_600_000;

/** Checks what can be checked before anything is sent. Throws BAD_REQUEST. */
export function checkAudit(given: AuditOptions): AuditOptions {
  const options = checkOptions('audit', given, OPTIONS);
  const { from, checkpoint, prefix, pageSize, deadlineMs } = options;
  if (from !== undefined && from !== 'oldest' && !(Number.isSafeInteger(from) && from >= 1)) {
    throw badRequest('revision', `from is ${shown(from)}, wanted 1 or more, or 'oldest'`);
  }
  if (checkpoint !== undefined && (from !== undefined || prefix !== undefined)) {
    throw badRequest('checkpoint', 'checkpoint has its own prefix and place: give it alone');
  }
  if (prefix !== undefined) checkPrefix(prefix ?? '');
  if (pageSize !== undefined) checkInteger('limit', pageSize, 1, AUDIT_ROWS_MAX);
  if (deadlineMs !== undefined) checkMs('deadline_ms', deadlineMs, DEADLINE_MS_MAX);
  return {
    ...options,
    ...(checkpoint === undefined ? {} : { checkpoint: checkCheckpoint(checkpoint) }),
    follows: checkFlag('follows', options.follows, true),
    signal: checkSignal(options.signal),
  };
}

function checkCheckpoint(given: unknown): AuditCheckpoint {
  const clusterId = propertyOf(given, 'clusterId');
  const nextRevision = propertyOf(given, 'nextRevision');
  const prefix = propertyOf(given, 'prefix');
  const isPlace = typeof nextRevision === 'number' && Number.isSafeInteger(nextRevision);
  if (typeof clusterId === 'string' && typeof prefix === 'string' && isPlace && nextRevision >= 1) {
    return { clusterId, nextRevision, prefix: checkPrefix(prefix) };
  }
  throw badRequest('checkpoint', 'checkpoint is not one that a page had');
}

/** All audit streams of one client, ended with it. */
export class AuditStreams {
  readonly #context: ClientContext;
  readonly #plan: AuditPlan;
  readonly #streams = new Map<AuditPages, (error: HoldfastError) => void>();
  readonly #members = new Set<MemberCalls>();
  #isClosed = false;

  constructor(context: ClientContext, plan: AuditPlan) {
    this.#context = context;
    this.#plan = plan;
  }

  /** The pages; the connection is opened by the first next(). `options` passed checkAudit. */
  async *audit(
    options: AuditOptions,
    afterPage?: AfterPage,
  ): AsyncGenerator<AuditPage, void, undefined> {
    if (this.#isClosed) throw clientClosed('none');
    let reason: HoldfastError | undefined;
    const pages = new AuditPages(this.#context, {
      ...this.#plan,
      deadlineMs: options.deadlineMs,
    });
    this.#streams.set(pages, (error) => {
      reason = error;
      pages.close();
    });
    const stop = this.#context.aborts.watch(options.signal, () => pages.close());
    if (options.signal?.aborted === true) pages.close();
    try {
      for await (const page of pagesFrom(pages, options, afterPage)) {
        for (const event of page.events) markShard(event, this.#plan.addresses);
        yield page;
      }
      if (reason !== undefined) throw reason;
    } finally {
      stop();
      pages.close();
      this.#streams.delete(pages);
    }
  }

  /** Connections for a query of the history. They last until closeMembers() or close(). */
  openMembers(): MemberCalls {
    if (this.#isClosed) throw clientClosed('none');
    const calls = new MemberCalls(this.#context, this.#plan);
    this.#members.add(calls);
    return calls;
  }

  closeMembers(calls: MemberCalls): void {
    this.#members.delete(calls);
    calls.close();
  }

  close(): void {
    this.#isClosed = true;
    for (const calls of this.#members) this.closeMembers(calls);
    for (const end of this.#streams.values()) end(clientClosed('none'));
  }
}

/** Yields the first page and each later one that advances, until closed or caught up. */
async function* pagesFrom(
  pages: AuditPages,
  options: AuditOptions,
  afterPage: AfterPage | undefined,
): AsyncGenerator<AuditPage, void, undefined> {
  const { checkpoint, follows = true, pageSize: limit = AUDIT_ROWS_MAX } = options;
  const prefix = checkpoint?.prefix ?? options.prefix ?? '';
  const waitMs = follows ? WAIT_MS : 0;
  let from = await startOf(pages, options);
  let clusterId = checkpoint?.clusterId;
  for (let isFirst = true; ; isFirst = false) {
    const request: PageRequest = { prefix, from, limit, waitMs };
    const isOldest = isFirst && options.from === 'oldest';
    const page = await (isOldest ? oldestPage(pages, request) : pages.page(request));
    if (page === undefined) return;
    clusterId ??= page.clusterId;
    if (clusterId !== page.clusterId) {
      const message = `the checkpoint is of cluster ${clusterId}, this one is ${page.clusterId}`;
      throw badRequest('checkpoint', message);
    }
    const isNews = isFirst || page.next !== from;
    from = page.next;
    if (isNews) yield pageOf(page, prefix);
    const isLast = !follows && page.next > page.revision;
    await afterPage?.(request, page, isLast);
    if (isLast) return;
  }
}

/**
 * The first revision wanted; null: the next one. A stream that will wait learns it first, or it
 * would miss events if its node failed during that wait.
 */
async function startOf(pages: AuditPages, options: AuditOptions): Promise<number | null> {
  const { checkpoint, from = null, follows = true, prefix = '' } = options;
  if (checkpoint !== undefined) return checkpoint.nextRevision;
  if (from === null && follows) {
    return (await pages.page({ prefix, from, limit: 1, waitMs: 0 }))?.next ?? null;
  }
  if (from !== 'oldest') return from;
  return (await pages.oldest())?.revision ?? null;
}

/** The first page from 'oldest'. History may have been cut since `request.from` was learned. */
async function oldestPage(pages: AuditPages, request: PageRequest): Promise<WirePage | undefined> {
  try {
    return await pages.page(request);
  } catch (error) {
    const from = isHoldfastError(error, 'COMPACTED') ? (error.details.oldestRevision ?? 0) : 0;
    if (from <= (request.from ?? 0)) throw error;
    return oldestPage(pages, { ...request, from });
  }
}

function pageOf({ events, next, oldest, revision, clusterId }: WirePage, prefix: string) {
  return {
    events: events.map(eventOf),
    checkpoint: { clusterId, nextRevision: next, prefix },
    oldestRevision: oldest,
    revision,
  };
}

function eventOf(event: Json): AuditEvent {
  const view = viewOf<AuditEvent>(AUDIT_ROW, event, { nowMs: 0 });
  const hex = event['request_id_hex'];
  return hex === undefined ? view : { ...view, requestId: `hex:${hex}` };
}
