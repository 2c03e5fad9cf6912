/**
 * Watches as async iterables. Each has its own connection, to any node.
 *
 * No event is lost or repeated (I9): after a lost connection the watch resumes on another node at
 * the next revision. If a slow consumer lets the buffer fill, the watch disconnects and resumes
 * when the buffer is empty.
 */

import { CommandKind } from '../../schema/commands.js';
import { EVENT_ROW } from '../../schema/rows/event-rows.js';
import { WATCHER_NAME } from '../../wire/client/handshake.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { Dial } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { checkFlag, checkOptions, checkSignal, shown } from '../arguments.js';
import { SEEK_BACKOFF_MS, SEEK_BACKOFF_MS_MAX, WATCH_EVENTS_WAITING_MAX } from '../bounds.js';
import { Call } from '../connection/call.js';
import type { Connection, ConnectionListener } from '../connection/connection.js';
import { errorOf, listAt, numberAt } from '../connection/reply.js';
import { fullJitterMs } from '../connection/retry-budget.js';
import type { ClientContext } from '../context.js';
import { badRequest, ErrorCode, type HoldfastError } from '../errors.js';
import type { ClusterAddresses } from '../failover/cluster-addresses.js';
import { summariesAt } from '../lock-view.js';
import { readRow } from '../row-reader.js';
import type { LockEvent, LockSummary } from '../row-views.js';
import { markShard } from '../shards/shard-mark.js';
import type { Timer } from '../time/clock.js';
import { NodeRotation } from './node-rotation.js';

/** A part of the locks' state when the watch started or restarted. Later items are newer. */
export interface SnapshotPart {
  readonly type: 'snapshot';
  /** True for the first part. Discard any state built from earlier items. */
  readonly isFirst: boolean;
  readonly locks: readonly LockSummary[];
}

/** All events up to this revision have been delivered. */
export interface ProgressMark {
  readonly type: 'progress';
  readonly revision: number;
}

export type WatchItem = LockEvent | SnapshotPart | ProgressMark;

/** Options of a watch. */
export interface WatchOptions {
  /** The first revision to deliver. Default: the next one. */
  readonly fromRevision?: number;
  /** Start with a snapshot of the locks. Cannot be combined with fromRevision. */
  readonly snapshot?: boolean;
  /** Restart with a snapshot instead of failing with COMPACTED. */
  readonly recovers?: boolean;
  /** Ends the iteration. */
  readonly signal?: AbortSignal | null | undefined;
}

export interface Nodes {
  readonly dial: Dial;
  readonly addresses: ClusterAddresses;
  /** True: these nodes have only a part of the prefix. */
  readonly isPartial?: boolean;
  /** Called when a node could not be reached. An error ends the watch. */
  readonly onSilence?: () => HoldfastError | undefined;
}

/** Throws BAD_REQUEST for invalid options. */
export function checkWatch(call: string, given: WatchOptions): WatchOptions {
  const options = checkOptions(call, given, ['fromRevision', 'snapshot', 'recovers', 'signal']);
  const { fromRevision: from } = options;
  const snapshot = checkFlag('snapshot', options.snapshot);
  if (from !== undefined && !(Number.isSafeInteger(from) && from >= 1 && !snapshot)) {
    const wanted = 'wanted 1 or more, and no snapshot beside it';
    throw badRequest('revision', `fromRevision is ${shown(from)}, ${wanted}`);
  }
  const recovers = checkFlag('recovers', options.recovers);
  return { ...options, snapshot, recovers, signal: checkSignal(options.signal) };
}

const REQUEST_MS = 10_000;

export class WatchStream implements ConnectionListener {
  readonly #context: ClientContext;
  readonly #nodes: Nodes;
  readonly #target: readonly PackValue[];
  readonly #recovers: boolean;
  readonly #items: WatchItem[] = [];
  /** The revision to resume at. Undefined: the node's next revision. */
  #next: number | undefined;
  #wantsSnapshot: boolean;
  #isInSnapshot = false;
  readonly #node: NodeRotation;
  #timer: Timer | undefined;
  #failures = 0;
  #hasBegun = false;
  #isOver = false;
  #error: HoldfastError | undefined;
  #wake: (() => void) | undefined;
  #isHeldBack = false;

  /** @param target the name and prefix fields of the watch command */
  constructor(
    context: ClientContext,
    nodes: Nodes,
    target: readonly PackValue[],
    options: WatchOptions,
  ) {
    this.#context = context;
    this.#nodes = nodes;
    this.#node = new NodeRotation(context, { ...nodes, clientName: WATCHER_NAME }, this);
    this.#target = target;
    this.#next = options.fromRevision;
    this.#wantsSnapshot = options.snapshot === true;
    this.#recovers = options.recovers === true;
    this.#open();
  }

  /** Resolves with the next item, or undefined at the end. Rejects if the watch failed. */
  async next(): Promise<WatchItem | undefined> {
    for (;;) {
      const item = this.#items.shift();
      if (item !== undefined) return item;
      if (this.#error !== undefined) throw this.#error;
      if (this.#isOver) return undefined;
      if (this.#isHeldBack) this.#open();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  /** Ends the watch and drops the buffered items. */
  close(error?: HoldfastError): void {
    this.#items.length = 0;
    this.#end(error);
  }

  /** Buffered items are still delivered, before the error (I9). */
  #end(error: HoldfastError | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#error = error;
    this.#drop();
    this.#wake?.();
  }

  #open(): void {
    if (this.#isOver) return;
    this.#isHeldBack = false;
    this.#node.open(
      (connection) => this.#subscribe(connection),
      (finding) => {
        if (finding?.kind !== 'refusal' && finding?.kind !== 'notice') this.#reconnect();
        else this.#onRefused(finding.error, finding.kind === 'notice');
      },
    );
  }

  #subscribe(connection: Connection): void {
    this.#isInSnapshot = false;
    const revision = this.#wantsSnapshot ? null : (this.#next ?? null);
    const operation = [CommandKind.Watch, ...this.#target, revision, this.#wantsSnapshot];
    if (this.#nodes.isPartial === true) operation.push(true);
    // Like a queued acquire, the call outlives its deadline once the node has accepted it.
    const patience = { deadlineMs: REQUEST_MS, waitMs: Number.POSITIVE_INFINITY };
    const call = new Call(this.#context, { operation, ...patience, isLogged: false });
    call.result.catch(() => connection.close('the watch has ended'));
    connection.send(call);
  }

  onReply(_connection: Connection, call: Call, reply: Reply): void {
    if (reply.code !== ErrorCode.Watching) {
      call.settle(reply);
      if (reply.code >= ErrorCode.LockBusy) this.#onRefused(errorOf(reply, false), false);
      return;
    }
    call.queued();
    this.#failures = 0;
    this.#hasBegun = true;
    this.#take(reply);
    this.#wake?.();
    this.#isHeldBack = this.#items.length > WATCH_EVENTS_WAITING_MAX;
    if (this.#isHeldBack) this.#drop();
  }

  onNotice(_connection: Connection, reply: Reply): void {
    if (reply.code >= ErrorCode.LockBusy) this.#onRefused(errorOf(reply, false), true);
  }

  onClosed(connection: Connection, calls: Call[], error: HoldfastError): void {
    for (const call of calls) call.fail(error);
    if (connection === this.#node.connection) this.#reconnect();
  }

  #take(reply: Reply): void {
    const { fields } = reply;
    const revision = numberAt(fields, 1);
    const locks = fields[2];
    if (Array.isArray(locks)) {
      const summaries = summariesAt(reply, 2).map((lock) => markShard(lock, this.#nodes.addresses));
      this.#items.push({ type: 'snapshot', isFirst: !this.#isInSnapshot, locks: summaries });
      this.#isInSnapshot = true;
      return;
    }
    const isBeforeSnapshot = this.#wantsSnapshot && !this.#isInSnapshot;
    if (isBeforeSnapshot) return;
    for (const row of listAt(fields, 0)) {
      this.#items.push(markShard(readRow<LockEvent>(EVENT_ROW, row), this.#nodes.addresses));
    }
    if (listAt(fields, 0).length === 0) this.#items.push({ type: 'progress', revision });
    // The snapshot is complete, so from here on a revision is enough to resume.
    this.#wantsSnapshot = false;
    this.#next = revision + 1;
  }

  #onRefused(error: HoldfastError, isNotice: boolean): void {
    const isEverywhere = this.#failures + 1 >= this.#nodes.addresses.all.length;
    const isFull = error.number === ErrorCode.Limit && error.details.field !== 'rate';
    if (error.number === ErrorCode.Compacted && this.#recovers) {
      this.#context.counters.watchesCompacted += 1;
      this.#next = undefined;
      this.#wantsSnapshot = true;
      this.#reconnect();
    } else if (error.number === ErrorCode.Unauthenticated) {
      // A revoked token closes an open connection. Reconnect, as there may be a new token by now.
      if (isEverywhere && this.#node.connection === undefined) this.#end(error);
      else this.#reconnect();
    } else if (isFull && isEverywhere && !this.#hasBegun) {
      // A watch that has begun keeps trying, because a node may still count its old connection.
      this.#end(error);
    } else if (isNotice || error.retryable) {
      this.#reconnect();
    } else {
      this.#end(error);
    }
  }

  /** Drops the connection, and tries another node after a back-off. */
  #reconnect(): void {
    if (this.#node.connection === undefined) {
      const error = this.#nodes.onSilence?.() ?? this.#nodes.addresses.foreignError;
      if (error !== undefined) this.#end(error);
    }
    this.#drop();
    if (this.#isOver) return;
    this.#context.counters.watchesResumed += 1;
    const { clock } = this.#context;
    const pauseMs = fullJitterMs(clock, this.#failures, SEEK_BACKOFF_MS, SEEK_BACKOFF_MS_MAX);
    this.#failures += 1;
    this.#timer = this.#context.after(pauseMs, () => this.#open());
  }

  #drop(): void {
    this.#timer?.cancel();
    this.#node.drop();
  }
}
