/**
 * Tells holders that a waiter asks them to give way. A linearizable read finds a waiter that has
 * asked already, and a watch from that revision reports later ones.
 *
 * All these watches share one connection, which is open only while a holder listens. A lock whose
 * watch is lost or refused is read again after a pause, so a caller without the verb `watch` polls.
 */
import { REQUEST_DEADLINE_DEFAULT_MS, WATCH_PROGRESS_MS } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { ERROR_CODE_MIN } from '../../schema/errors.js';
import { EventKind } from '../../schema/events.js';
import type { Handshake } from '../../wire/client/handshake.js';
import { ProtocolConnection } from '../../wire/client/protocol-connection.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { YIELD_POLL_MS } from '../bounds.js';
import type { Leader } from '../connection/leader.js';
import { listAt, numberAt } from '../connection/reply.js';
import type { ClientContext } from '../context.js';
import { ErrorCode } from '../errors.js';
import { lockViewOf } from '../lock-view.js';
import type { Timer } from '../time/clock.js';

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
  /** Of its watch; 0 until that is sent. */
  correlation = 0;
  /** A refusal for lack of permission is audited, so it is not provoked again. */
  isForbidden = false;
  isReading = false;
  retry: Timer | undefined;

  constructor(readonly name: string) {}
}

/** A request without a lock is an unwatch. */
type Connection = ProtocolConnection<WatchedLock | null>;

export class YieldRequests {
  readonly #context: ClientContext;
  readonly #leader: Leader;
  readonly #locks = new Map<string, WatchedLock>();
  #connection: Connection | undefined;
  #address: string | undefined;
  #isReady = false;
  #silence: Timer | undefined;

  constructor(context: ClientContext, leader: Leader) {
    this.#context = context;
    this.#leader = leader;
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
    } else if (lock.correlation !== 0) {
      this.#connection?.pending.delete(lock.correlation);
      this.#send(null, [CommandKind.Unwatch, lock.correlation]);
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

  #readLater(lock: WatchedLock): void {
    const pauseMs = (YIELD_POLL_MS * (1 + this.#context.clock.random())) / 2;
    lock.retry ??= this.#context.after(pauseMs, () => {
      lock.retry = undefined;
      void this.#read(lock);
    });
  }

  #watch(lock: WatchedLock, from: number): void {
    lock.from = from;
    if (this.#isReady)
      lock.correlation = this.#send(lock, [CommandKind.Watch, lock.name, null, from]);
    else this.#connection ??= this.#open();
  }

  #send(lock: WatchedLock | null, operation: PackValue[]): number {
    const connection = this.#connection as Connection;
    const correlation = connection.pending.add(lock);
    connection.append(correlation, REQUEST_DEADLINE_DEFAULT_MS, operation);
    connection.flush();
    return correlation;
  }

  #open(): Connection {
    const { dial, addresses } = this.#leader;
    const endpoint = addresses.next(this.#address);
    const dialledAtMs = this.#context.clock.nowMs();
    const options = {
      dial,
      endpoint,
      clientName: 'holdfast-yield',
      handshakeMs: addresses.helloMs,
    };
    const connection: Connection = new ProtocolConnection(options, {
      onHandshake: (_reply, handshake) => this.#onHandshake(connection, handshake, dialledAtMs),
      onReply: (lock, reply) => lock && this.#onReply(lock, reply),
      onNotice: (reply) => reply.code >= ERROR_CODE_MIN && this.#onLost(),
      onReceived: () => this.#allowSilence(3 * WATCH_PROGRESS_MS),
      onClose: () => this.#onLost(),
    });
    this.#address = connection.address;
    this.#allowSilence(addresses.helloMs);
    return connection;
  }

  #onHandshake({ address }: Connection, handshake: Handshake | null, dialledAtMs: number): void {
    const tookMs = this.#context.clock.nowMs() - dialledAtMs;
    if (handshake === null || this.#leader.addresses.recordHandshake(address, handshake, tookMs)) {
      this.#onLost();
      return;
    }
    this.#isReady = true;
    for (const lock of this.#locks.values()) if (lock.from !== 0) this.#watch(lock, lock.from);
  }

  #onReply(lock: WatchedLock, { code, fields }: Reply): void {
    if (code !== ErrorCode.Watching) {
      lock.isForbidden = code === ErrorCode.Forbidden;
      this.#onWatchEnded(lock);
      return;
    }
    const rows = listAt(fields, 0);
    for (let at = 0; at < rows.length; at += 1) {
      const row = listAt(rows, at);
      if (row[1] === EventKind.YieldRequested) tell(lock, lock.listeners, numberAt(row, 0));
    }
  }

  #onWatchEnded(lock: WatchedLock): void {
    lock.from = 0;
    lock.correlation = 0;
    this.#readLater(lock);
  }

  #onLost(): void {
    this.#drop();
    for (const lock of this.#locks.values()) this.#onWatchEnded(lock);
  }

  #drop(): void {
    this.#silence?.cancel();
    this.#connection?.close();
    this.#connection = undefined;
    this.#isReady = false;
  }

  #allowSilence(ms: number): void {
    this.#silence?.cancel();
    this.#silence = this.#context.after(ms, () => this.#onLost());
  }
}

function tell(lock: WatchedLock, listeners: ReadonlySet<YieldListener>, revision: number): void {
  for (const listener of [...listeners]) {
    const isListening = lock.listeners.has(listener);
    if (isListening && revision > listener.sinceRevision) listener.onYieldRequested(lock.name);
  }
}
