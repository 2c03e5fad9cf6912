/**
 * Maps sessions to connections, and queue places to the callers that wait on them. Neither map is
 * replicated: after a failover a client attaches again, and the newest attachment wins.
 */

import type { ShrinkPass } from '../../collections/sparse-slots.js';
import { FORWARDER_NAME } from '../../wire/client/handshake.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { KEEP_WAITS_VISITS_MAX } from '../limits.js';
import type { Connection } from './connection.js';
import { type Listener, ListenerTable } from './listener-table.js';

/** True for a connection that carries the HTTP requests of many callers. */
export function isGateway({ id, clientName }: Connection): boolean {
  return id === 0 || decodeText(clientName) === FORWARDER_NAME;
}

export class Attachments {
  private readonly bySlot: (Connection | undefined)[] = [];
  /** The session number by slot, which distinguishes sessions that reuse a slot. */
  private readonly numbers: number[] = [];
  private readonly listeners = new ListenerTable();
  /** The row of `listeners` at which implicitPlaces continues. */
  private walkAt = 0;
  /** The places of implicit waits whose rows have moved behind that walk. */
  private passed: number[] = [];
  /** The session numbers, by slot, that each open connection has attached and not lost. */
  private readonly slotsOf = new Map<Connection, Map<number, number>>();
  /** The keys of `slotsOf` that are gateways. */
  private readonly gateways = new Set<Connection>();

  /** Binds a session to a connection. The one that it was bound to loses it, unless a gateway's. */
  attach(slot: number, number: number, connection: Connection): void {
    this.unbind(slot);
    this.bySlot[slot] = connection;
    this.numbers[slot] = number;
    const slots = this.slotsOf.get(connection);
    if (slots === undefined) {
      this.slotsOf.set(connection, new Map([[slot, number]]));
      if (isGateway(connection)) this.gateways.add(connection);
    } else slots.set(slot, number);
  }

  private unbind(slot: number): void {
    const old = this.bySlot[slot];
    if (old !== undefined && !this.gateways.has(old)) this.slotsOf.get(old)?.delete(slot);
  }

  /** Gives up `from`, the last slot. Its session is now in `to`, or `to` is -1. */
  moveSession(from: number, to: number): void {
    if (from >= this.bySlot.length) return;
    const connection = this.bySlot[from];
    if (connection !== undefined && to >= 0)
      this.attach(to, this.numbers[from] as number, connection);
    this.unbind(from);
    for (const gateway of this.gateways) {
      const slots = this.slotsOf.get(gateway);
      const attached = slots?.get(from);
      if (attached !== undefined && to >= 0) slots?.set(to, attached);
      slots?.delete(from);
    }
    this.bySlot.length = from;
    this.numbers.length = from;
  }

  isAttached(slot: number, number: number, connection: Connection): boolean {
    if (this.bySlot[slot] === connection && this.numbers[slot] === number) return true;
    // Behind a load balancer, the requests of one session come through several gateways at once.
    return this.slotsOf.get(connection)?.get(slot) === number;
  }

  /** The connection that a session is bound to, or null. */
  connectionOf(slot: number, number: number): Connection | null {
    return this.numbers[slot] === number ? (this.bySlot[slot] ?? null) : null;
  }

  /** Registers a caller for the final result of the wait at `place`. */
  listen(place: number, connection: Connection, correlation: number, isImplicit: boolean): void {
    this.listeners.add(place, connection, correlation, isImplicit);
  }

  /** Unregisters a caller. False if it was not registered. */
  unlisten(place: number, connection: Connection, correlation: number): boolean {
    let isFound = false;
    for (const each of this.listeners.take(place) ?? []) {
      if (each.connection === connection && each.correlation === correlation) isFound = true;
      else this.listeners.add(place, each.connection, each.correlation, each.isImplicit);
    }
    return isFound;
  }

  takeListeners(place: number): readonly Listener[] | undefined {
    return this.listeners.take(place);
  }

  /** True if implicitPlaces has returned only a part of the places so far. */
  get hasMorePlaces(): boolean {
    return this.walkAt > 0;
  }

  /**
   * The next part of the implicit waits that an open connection listens to. The places of closed
   * ones are dropped.
   */
  implicitPlaces(): number[] {
    const { listeners } = this;
    const places = this.passed;
    this.passed = [];
    const end = Math.min(listeners.rowsEnd, this.walkAt + KEEP_WAITS_VISITS_MAX);
    for (let row = this.walkAt; row < end; row += 1) {
      const place = listeners.placeAt(row);
      if (place === 0) continue;
      if (!listeners.isOpenAt(row)) listeners.take(place);
      else if (listeners.isImplicitAt(row)) places.push(place);
    }
    this.walkAt = end === listeners.rowsEnd ? 0 : end;
    return places;
  }

  /** Frees the memory of listeners that have left. */
  shrink(spareRows: number): ShrinkPass {
    const { listeners } = this;
    return listeners.shrink(spareRows, (from, to) => {
      const isPassed = to < this.walkAt && from >= this.walkAt && listeners.isImplicitAt(to);
      if (isPassed && listeners.placeAt(to) > 0) this.passed.push(listeners.placeAt(to));
    });
  }

  /**
   * After a snapshot install: detaches all sessions, since their slots have changed. Removes and
   * returns the listeners of waits that no longer exist.
   */
  replaceState(exists: (place: number) => boolean): readonly Listener[] {
    this.bySlot.length = 0;
    this.numbers.length = 0;
    this.slotsOf.clear();
    this.gateways.clear();
    const lost: Listener[] = [];
    for (let row = 0; row < this.listeners.rowsEnd; row += 1) {
      const place = this.listeners.placeAt(row);
      if (place !== 0 && !exists(place)) lost.push(...(this.listeners.take(place) ?? []));
    }
    return lost;
  }

  /** Detaches the sessions of a closed connection. */
  detach(connection: Connection): void {
    for (const slot of this.slotsOf.get(connection)?.keys() ?? []) {
      if (this.bySlot[slot] === connection) this.bySlot[slot] = undefined;
    }
    this.slotsOf.delete(connection);
    this.gateways.delete(connection);
  }
}
