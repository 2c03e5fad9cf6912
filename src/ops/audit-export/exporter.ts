/**
 * Delivers the audit stream of a cluster, or those of all its shards, to one sink. Each stream is
 * read by itself, so a shard that is down delays no other. One batch at a time is delivered and
 * then recorded in the checkpoint.
 */
import { ErrorCode, HoldfastError, isHoldfastError } from '../../client/errors.js';
import { HEAD, type WirePage } from '../../client/streams/audit-pages.js';
import type { ShardRecord } from '../../schema/shards/layout.js';
import type { ClusterOptions } from '../cluster/cluster-options.js';
import { OptionError } from '../terminal/option-error.js';
import { unlessAborted } from '../terminal/shutdown.js';
import type { Position } from './checkpoint.js';
import type { Delivery } from './delivery.js';
import { endpointsOf, LayoutWatch } from './layout-watch.js';
import type { Positions } from './positions.js';
import { type AuditSource, openSource, pause, WAIT_MS } from './source.js';
import { doubtAbout, oldestOf } from './stream-start.js';

/** The most events in one delivery. */
const BATCH_EVENTS = 100;

export interface ExportPlan {
  /** With `shard`, only that shard is exported. */
  readonly cluster: ClusterOptions;
  readonly positions: Positions;
  /** Where a new checkpoint starts; null if there is a checkpoint. */
  readonly from: number | 'oldest' | null;
  readonly isOnce: boolean;
  readonly skipsLost: boolean;
  readonly delivery: Delivery;
  /** Aborting it ends the export. A stream that fails for good aborts it too. */
  readonly stop: AbortController;
  readonly note: (text: string) => void;
  /** Called when the lag of a stream changes, or whether its nodes answer. */
  readonly onChange: () => void;
}

export interface Stream {
  readonly position: Position;
  readonly source: AuditSource;
  /** Committed events that are not delivered yet. */
  lag: number;
  /** True while none of its nodes answers. */
  isAway: boolean;
  /** True once its shard is removed. The stream is then read to its end. */
  isRemoved: boolean;
}

export class Exporter {
  /** By cluster id. */
  readonly streams = new Map<string, Stream>();
  /** The position in the cluster that the endpoints lead to. */
  own: Position | undefined;
  private readonly home: AuditSource;
  private readonly layout: LayoutWatch;
  private readonly running: Promise<void>[] = [];
  private readonly failures: unknown[] = [];
  private lastDelivery: Promise<unknown> = Promise.resolve();

  constructor(private readonly plan: ExportPlan) {
    this.home = openSource(plan.cluster, plan.stop.signal);
    this.layout = new LayoutWatch(plan.cluster, () => this.home.addresses.all);
  }

  /** Resolves when it is stopped or, with `isOnce`, when every stream is delivered. */
  async run(): Promise<void> {
    const { stop, cluster } = this.plan;
    try {
      await this.begin();
      if (cluster.shard === undefined) await this.watchLayout();
      else await Promise.all(this.running);
    } finally {
      stop.abort();
      await Promise.all(this.running);
    }
    if (this.failures.length > 0) throw this.failures[0];
  }

  /** Polls for new shards, because a prefix or the caller's rights may hide their events. */
  private async watchLayout(): Promise<void> {
    const { isOnce, stop } = this.plan;
    for (let hasNews = true; hasNews || !isOnce; ) {
      await (isOnce ? Promise.all(this.running) : pause(WAIT_MS, stop.signal));
      if (stop.signal.aborted) return;
      await unlessAborted(this.layout.readAll(), stop.signal).catch((error: unknown) => {
        if (!stop.signal.aborted) throw error;
      });
      hasNews = this.followLayout();
    }
  }

  /** Learns which cluster the endpoints lead to and which shards it has, and starts the streams. */
  private async begin(): Promise<void> {
    const { positions, from, cluster, isOnce } = this.plan;
    const { pages } = this.home;
    const head = await this.patiently(!isOnce && from !== 'oldest', null, async () => {
      const page = await pages.page({ ...HEAD, prefix: positions.prefix });
      const needsLayout = page !== undefined && pages.isOfShard && cluster.shard === undefined;
      if (!needsLayout || (await this.layout.readOwn())) return page;
      throw new HoldfastError(ErrorCode.NoQuorum, { message: 'no node gave the list of shards' });
    });
    if (head === undefined) return;
    const { records } = this.layout;
    const { clusterId } = head;
    if (typeof from === 'number' && records.filter(({ state }) => state !== 'removed').length > 1) {
      throw new OptionError('--from', 'each shard has its own revisions; add --shard');
    }
    positions.demandOneOf([clusterId, ...records.map((record) => record.cluster_id)]);
    const doubt = typeof from === 'number' ? doubtAbout(String(from), head) : null;
    if (doubt !== null) this.plan.note(doubt);
    const oldest = () => oldestOf(pages, this.plan.note, !this.plan.skipsLost);
    const next = from === 'oldest' ? await this.patiently(!isOnce, null, oldest) : from;
    if (from !== null && next === null) return;
    if (from !== null) positions.add({ clusterId, next });
    this.followLayout();
    this.own = positions.find(clusterId);
    if (records.length > 0 || this.own === undefined) return;
    if (pages.isOfShard && cluster.shard !== undefined) this.own.shard = cluster.shard;
    this.start(this.own, this.home);
  }

  /** Updates each stream's addresses. Returns true if it has started that of a new shard. */
  private followLayout(): boolean {
    const { positions, stop } = this.plan;
    if (stop.signal.aborted) return false;
    const count = this.running.length;
    for (const record of this.layout.records) {
      const position = positions.of(record);
      if (position.isEnded) continue;
      const stream = this.streams.get(record.cluster_id) ?? this.startShard(position, record);
      stream.source.addresses.setListed(endpointsOf(record));
      stream.isRemoved = record.state === 'removed';
    }
    for (const [clusterId, { position, source }] of this.streams) {
      if (!position.isEnded) continue;
      source.pages.close();
      this.streams.delete(clusterId);
    }
    const hasNews = this.running.length > count;
    if (hasNews) positions.save();
    return hasNews;
  }

  private startShard(position: Position, record: ShardRecord): Stream {
    const { cluster, stop } = this.plan;
    const isHome = record.cluster_id === this.home.addresses.clusterId;
    const source = isHome ? this.home : openSource(cluster, stop.signal, record);
    source.addresses.setListed(endpointsOf(record));
    return this.start(position, source);
  }

  private start(position: Position, source: AuditSource): Stream {
    const stream = { position, source, lag: 0, isAway: false, isRemoved: false };
    const fail = (error: unknown): void => {
      this.failures.push(inShard(error, position.shard));
      // A single run delivers what the other shards have, and fails afterwards.
      if (!this.plan.isOnce) this.plan.stop.abort();
    };
    this.streams.set(position.clusterId, stream);
    this.running.push(this.follow(stream).catch(fail));
    return stream;
  }

  private async follow(stream: Stream): Promise<void> {
    for (;;) {
      const page = await this.patiently(!this.plan.isOnce, stream, () => this.nextPage(stream));
      if (page === undefined) return;
      stream.lag = page.events.length + page.eventsLeft;
      const isCaughtUp = page.next > page.revision;
      const delivered = this.lastDelivery.then(() => this.deliver(stream, page));
      this.lastDelivery = delivered.catch(() => undefined);
      if (!(await delivered)) return;
      if (isCaughtUp && stream.isRemoved) return this.end(stream);
      if (isCaughtUp && this.plan.isOnce) return;
    }
  }

  /** Resolves with false if it was stopped first. */
  private async deliver(stream: Stream, page: WirePage): Promise<boolean> {
    const { position } = stream;
    const { shard } = position;
    const events = page.events.map((event) => (shard === undefined ? event : { ...event, shard }));
    if (!(await this.plan.delivery.deliver(events))) return false;
    const hasAdvanced = page.next !== position.next;
    position.next = page.next;
    if (hasAdvanced) this.plan.positions.save();
    stream.lag = page.eventsLeft;
    this.plan.onChange();
    return true;
  }

  private end({ position, source }: Stream): void {
    position.isEnded = true;
    source.pages.close();
    this.plan.positions.save();
  }

  /** With `skipsLost`, skips compacted events. Resolves with undefined when stopped. */
  private async nextPage(stream: Stream, isRetry = false): Promise<WirePage | undefined> {
    const { positions, isOnce, skipsLost } = this.plan;
    const { position, source } = stream;
    try {
      const note = (text: string): void => this.noteOn(stream, text);
      position.next ??= await oldestOf(source.pages, note, !skipsLost && !stream.isRemoved);
      const wanted = { prefix: positions.prefix, from: position.next, limit: BATCH_EVENTS };
      return await source.pages.page({ ...wanted, waitMs: isOnce ? 0 : WAIT_MS });
    } catch (error) {
      if (stream.isRemoved && isHoldfastError(error, 'NO_QUORUM')) return this.abandon(stream);
      if (!skipsLost || !isHoldfastError(error, 'COMPACTED')) throw error;
      const start = await source.pages.oldest();
      if (start === undefined) return undefined;
      // If some member has the events after all, a balancer chose another one, so try once more.
      const from = position.next ?? 0;
      if (!isRetry && start.revision <= from) return this.nextPage(stream, true);
      // A gap from damage lies after the oldest event, so resume at the next revision that is kept.
      const later = [start.revision, error.details.oldestRevision ?? 0].filter((at) => at > from);
      if (later.length === 0) throw error;
      const oldest = Math.min(...later);
      this.noteOn(stream, `revisions ${position.next} to ${oldest - 1} are no longer kept`);
      position.next = oldest;
      return this.nextPage(stream);
    }
  }

  /** The nodes of a removed shard may never return, so only the next start asks them again. */
  private abandon(stream: Stream): undefined {
    const rest = `its events from revision ${stream.position.next ?? 1} on are not exported`;
    const advice = this.plan.skipsLost ? '' : '; --skip-lost gives them up';
    this.noteOn(stream, `it was removed and does not answer, so ${rest}${advice}`);
    stream.isAway = false;
    if (this.plan.skipsLost) this.end(stream);
    return undefined;
  }

  /** If `waits`, repeats `ask` for as long as no node answers. */
  private async patiently<Value>(
    waits: boolean,
    stream: Stream | null,
    ask: () => Promise<Value>,
  ): Promise<Value> {
    for (let hasWarned = false; ; hasWarned = true) {
      try {
        const value = await ask();
        if (stream !== null) stream.isAway = false;
        return value;
      } catch (error) {
        if (!isHoldfastError(error, 'NO_QUORUM')) throw error;
        if (stream !== null) stream.isAway = true;
        if (stream?.position.shard !== undefined) this.plan.onChange();
        if (!waits) throw error;
        if (!hasWarned) this.noteOn(stream, `no node answers, retrying: ${error.message}`);
      }
    }
  }

  private noteOn(stream: Stream | null, text: string): void {
    const shard = stream?.position.shard;
    this.plan.note(shard === undefined ? text : `shard ${shard}: ${text}`);
  }
}

function inShard(error: unknown, shard: string | undefined): unknown {
  if (shard === undefined || !isHoldfastError(error)) return error;
  const { number, message, details, outcome } = error;
  return new HoldfastError(number, { message: `shard ${shard}: ${message}`, details, outcome });
}
