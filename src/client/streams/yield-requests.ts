/**
 * Tells holders that a waiter asks them to give way. A linearizable read finds a waiter that has
 * asked already, and a watch from that revision reports later ones.
 *
 * All these watches share one connection, which is open only while a holder listens. A lock whose
 * watch is lost or refused is read again after a pause, so a caller without the verb `watch` polls.
 */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { ERROR_CODE_MIN } from '../../schema/errors.js';
import { EventKind } from '../../schema/events.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { SEEK_BACKOFF_MS, YIELD_POLL_MS } from '../bounds.js';
import type { Leader } from '../calls/leader.js';
import { Call } from '../connection/call.js';
import type { Connection, ConnectionListener } from '../connection/connection.js';
import { listAt, numberAt } from '../connection/reply.js';
import type { ClientContext } from '../context.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import { lockViewOf } from '../lock-view.js';
import { ignore } from '../mark-handled.js';
import type { Timer } from '../time/clock.js';
import { NodeRotation } from './node-rotation.js';

/** A lease whose holder listens. */
export interface YieldListener {
  /** Events up to this revision are older than the lease. */
  readonly sinceRevision: number;
  onYieldRequested(name: string): void;
}

class WatchedLock {
  readonly listeners = new Set<YieldListener>();
  /** The first revision of its watch; 0 while it has none. */
  from = 0;
  /** Its watch, once that is sent. */
  call: Call | undefined;
  /** A refusal for lack of permission is audited, so it is not provoked again. */
  isForbidden = false;
  isReading = false;
  retry: Timer | undefined;

  constructor(readonly name: string) {}
}

export class YieldRequests implements ConnectionListener {
  readonly #context: ClientContext;
  readonly #leader: Leader;
  readonly #locks = new Map<string, WatchedLock>();
  readonly #watches = new WeakMap<Call, WatchedLock>();
  readonly #node: NodeRotation;
  /** Undefined while no connection is open or opening. */
  #openedAtMs: number | undefined;

  constructor(context: ClientContext, leader: Leader) {
    const { dial, addresses } = leader;
    this.#context = context;
    this.#leader = leader;
    this.#node = new NodeRotation(context, { dial, addresses, clientName: 'holdfast-yield' }, this);
    this.#node.warnsOfOutage = false;
  }

  listen(name: string, listener: YieldListener): void {
    const lock = this.#locks.get(name) ?? new WatchedLock(name);
    this.#locks.set(name, lock);
    lock.listeners.add(listener);
    void this.#read(lock);
  }

  unlisten(name: string, listener: YieldListener): void {
    const lock = this.#locks.get(name);
    if (lock?.listeners.delete(listener) !== true || lock.listeners.size > 0) return;
    this.#locks.delete(name);
    lock.retry?.cancel();
    if (this.#locks.size === 0) {
      this.#drop();
    } else if (lock.call !== undefined) {
      const unwatch = [CommandKind.Unwatch, lock.call.correlation];
      lock.call.fail(new HoldfastError(ErrorCode.Cancelled));
      this.#node.connection?.ask(unwatch, REQUEST_DEADLINE_DEFAULT_MS).catch(ignore);
    }
  }

  /** One read is in flight at a time, and it answers only for those who listened before it. */
  async #read(lock: WatchedLock): Promise<void> {
    if (lock.isReading || lock.listeners.size === 0) return;
    lock.isReading = true;
    const asked = new Set(lock.listeners);
    const view = await this.#leader
      .call({
        operation: [CommandKind.Get, lock.name],
        deadlineMs: REQUEST_DEADLINE_DEFAULT_MS,
        isLogged: false,
        isRead: true,
        isOwnWork: true,
      })
      .result.then((reply) => lockViewOf(lock.name, reply))
      .catch(() => undefined);
    if (view?.yieldRequested === true) tell(lock, asked, Number.POSITIVE_INFINITY);
    lock.isReading = false;
    if (lock.listeners.size === 0) return;
    if (view === undefined || lock.isForbidden) {
      this.#readLater(lock);
      return;
    }
    if (lock.from === 0) this.#watch(lock, view.stateRevision + 1);
    if ([...lock.listeners].some((listener) => !asked.has(listener))) void this.#read(lock);
  }

  #readLater(lock: WatchedLock, pauseMsMax = YIELD_POLL_MS): void {
    const pauseMs = (pauseMsMax * (1 + this.#context.clock.random())) / 2;
    lock.retry ??= this.#context.after(pauseMs, () => {
      lock.retry = undefined;
      void this.#read(lock);
    });
  }

  #watch(lock: WatchedLock, from: number): void {
    lock.from = from;
    const { connection } = this.#node;
    if (connection === undefined) {
      this.#open();
      return;
    }
    const operation = [CommandKind.Watch, lock.name, null, from];
    const patience = { deadlineMs: REQUEST_DEADLINE_DEFAULT_MS, waitMs: Number.POSITIVE_INFINITY };
    lock.call = new Call(this.#context, { operation, ...patience, isLogged: false });
    lock.call.beginWait();
    this.#watches.set(lock.call, lock);
    connection.send(lock.call);
  }

  #open(): void {
    if (this.#openedAtMs !== undefined) return;
    this.#openedAtMs = this.#context.clock.nowMs();
    this.#node.open(
      () => {
        for (const lock of this.#locks.values()) if (lock.from !== 0) this.#watch(lock, lock.from);
      },
      () => this.#onLost(),
    );
  }

  onNotice(_connection: Connection, { code }: Reply): void {
    if (code >= ERROR_CODE_MIN) this.#onLost();
  }

  onClosed(connection: Connection, calls: Call[], error: HoldfastError): void {
    for (const call of calls) call.fail(error);
    if (connection === this.#node.connection) this.#onLost();
  }

  onReply(_connection: Connection, call: Call, reply: Reply): void {
    const { code, fields } = reply;
    const lock = this.#watches.get(call) as WatchedLock;
    if (code !== ErrorCode.Watching) {
      call.settle(reply);
      lock.isForbidden = code === ErrorCode.Forbidden;
      this.#onWatchEnded(lock, YIELD_POLL_MS);
      return;
    }
    call.queued();
    const rows = listAt(fields, 0);
    for (let at = 0; at < rows.length; at += 1) {
      const row = listAt(rows, at);
      if (row[1] === EventKind.YieldRequested) tell(lock, lock.listeners, numberAt(row, 0));
    }
  }

  #onWatchEnded(lock: WatchedLock, pauseMsMax: number): void {
    lock.from = 0;
    lock.call = undefined;
    this.#readLater(lock, pauseMsMax);
  }

  /** The pause only prevents a tight loop, so a connection that has lasted needs little of it. */
  #onLost(): void {
    const lastedMs = this.#context.clock.nowMs() - (this.#openedAtMs ?? 0);
    const pauseMsMax = lastedMs > YIELD_POLL_MS ? SEEK_BACKOFF_MS : YIELD_POLL_MS;
    this.#drop();
    for (const lock of this.#locks.values()) this.#onWatchEnded(lock, pauseMsMax);
  }

  #drop(): void {
    this.#openedAtMs = undefined;
    this.#node.drop();
  }
}

function tell(lock: WatchedLock, listeners: ReadonlySet<YieldListener>, revision: number): void {
  for (const listener of [...listeners]) {
    const isListening = lock.listeners.has(listener);
    if (isListening && revision > listener.sinceRevision) listener.onYieldRequested(lock.name);
  }
}
