/**
 * The audit stream as an async iterable of pages. Any process can resume from a page's checkpoint,
 * at any node, without skipping or repeating an event.
 */
import { AUDIT_ROWS_MAX } from '../../limits.js';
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
import { type EventTermsView, optionsOf } from '../terms.js';
import { AuditPages, type AuditPlan, type PageRequest, type WirePage } from './audit-pages.js';
import type { EventType } from './watch.js';

/** One committed event, with what caused it. */
export interface AuditEvent extends EventTermsView {
  /** The same for ever, and different from every other event's: cluster id and revision. */
  readonly id: string;
  /** Version of the form of events. */
  readonly schema: number;
  readonly type: EventType;
  readonly revision: number;
  /** These three as in a watch: see LockEvent. */
  readonly name: string;
  readonly token: number;
  readonly place: number;
  readonly cause: string | null;
  /** Whose lease, wait or session it is; else who asked. */
  readonly principal: number;
  /** Cluster time of the entry. */
  readonly clusterTimeMs: number;
  readonly logIndex: number;
  /** Who caused it; 0: the cluster, as for an expiry. */
  readonly actor: number;
  /** The command that caused it; null: time did. */
  readonly command: string | null;
  /** Free-form request id of that command; bytes that are no text as `hex:` and digits. */
  readonly requestId: string | null;
  /** Sequence of that command in its session. */
  readonly sequence: number | null;
  /** 32 hexadecimal digits; of expire_session the one that was ended. */
  readonly sessionId: string | null;
  /** Trace id of that command, 32 hexadecimal digits. */
  readonly traceId: string | null;
  /** The operator's self-reported name, and the reason. For report_refusal, the kind of guard. */
  readonly askedBy: string | null;
  readonly reason: string | null;
  /** report_refusal: how many stale tokens the guard refused. refused: how many attempts. */
  readonly refusals: number | null;
  /**
   * A change of access or settings: the command's fields, by their names in HTTP. A privileged read
   * or an attempt without the verb: `operation`, `node_id` and `address`. It never has a secret.
   */
  readonly detail: Readonly<Record<string, string | number>> | null;
  /** The names of `principal` and `actor`; null for the cluster and for anonymous callers. */
  readonly principalName: string | null;
  readonly actorName: string | null;
}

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
  /** First revision, or 'oldest': the oldest that is kept. Absent: what happens from now on. */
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
  #isClosed = false;

  constructor(context: ClientContext, plan: AuditPlan) {
    this.#context = context;
    this.#plan = plan;
  }

  /** The pages; the connection is opened by the first next(). `options` passed checkAudit. */
  async *audit(options: AuditOptions): AsyncGenerator<AuditPage, void, undefined> {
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
      yield* pagesFrom(pages, options);
      if (reason !== undefined) throw reason;
    } finally {
      stop();
      pages.close();
      this.#streams.delete(pages);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const end of this.#streams.values()) end(clientClosed('none'));
  }
}

/** Yields the first page and each later one that advances, until closed or caught up. */
async function* pagesFrom(
  pages: AuditPages,
  options: AuditOptions,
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
    if (!follows && page.next > page.revision) return;
  }
}

/** The first revision wanted; null: the next one. */
async function startOf(pages: AuditPages, options: AuditOptions): Promise<number | null> {
  const { checkpoint, from = null } = options;
  if (checkpoint !== undefined) return checkpoint.nextRevision;
  if (from !== 'oldest') return from;
  const page = await pages.page({ prefix: '', from: null, limit: 1, waitMs: 0 });
  return page?.oldest ?? null;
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

function textOf(value: unknown): string | null {
  return typeof value === 'string' ? value : null;
}

function eventOf(event: Json): AuditEvent {
  const hex = textOf(event['request_id_hex']);
  const { sequence, refusals } = event;
  return {
    id: String(event['id']),
    schema: Number(event['schema']),
    type: event['type'] as EventType,
    revision: Number(event['revision']),
    name: String(event['name']),
    token: Number(event['fencing_token']),
    place: Number(event['place']),
    cause: textOf(event['cause']),
    principal: Number(event['principal']),
    clusterTimeMs: Number(event['cluster_time']),
    logIndex: Number(event['log_index']),
    actor: Number(event['actor']),
    command: textOf(event['command']),
    requestId: hex === null ? textOf(event['request_id']) : `hex:${hex}`,
    sequence: typeof sequence === 'number' ? sequence : null,
    sessionId: textOf(event['session_id']),
    traceId: textOf(event['trace_id']),
    askedBy: textOf(event['asked_by']),
    reason: textOf(event['reason']),
    refusals: typeof refusals === 'number' ? refusals : null,
    detail: (event['detail'] ?? null) as AuditEvent['detail'],
    principalName: textOf(event['principal_name']),
    actorName: textOf(event['actor_name']),
    ...optionsOf(event),
  };
}
