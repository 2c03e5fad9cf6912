/**
 * The connections that this follower relays to its leader, and those that wait to be relayed.
 *
 * Invariants: every relay leads to the leader of the present term. At most RELAYS_MAX exist, and at
 * most RELAY_DIALS_MAX of them are dialling, so that they never fill the leader's peer port.
 */
import { assert } from '../../collections/assert.js';
import { RELAY_DIALS_MAX, RELAYS_MAX } from '../limits.js';
import type { RelayLink } from '../ports.js';
import type { Connection, PendingRead } from './connection.js';

export interface Relay {
  readonly request: PendingRead;
  /** The accounts of its caller when it asked. */
  readonly keys: readonly string[];
  /** Null until it dials. */
  link: RelayLink | null;
  /** True once bytes pass through. The replica has then forgotten the connection. */
  isOpen: boolean;
}

export class RelayTable {
  /** The leader to which all relays lead, and its term. */
  leaderId = 0;
  term = 0;
  openedTotal = 0;
  readonly all = new Map<Connection, Relay>();
  /** Oldest first. */
  readonly queued = new Set<Relay>();
  readonly dialling = new Set<Relay>();
  private readonly counts = new Map<string, number>();

  get openCount(): number {
    return this.all.size - this.queued.size - this.dialling.size;
  }

  countOf(key: string): number {
    return this.counts.get(key) ?? 0;
  }

  add(request: PendingRead): void {
    const { connection } = request;
    assert(this.all.size < RELAYS_MAX && !this.all.has(connection), 'relays: there is room');
    const keys = connection.accounts.map(({ key }) => key);
    const relay: Relay = { request, keys, link: null, isOpen: false };
    this.all.set(connection, relay);
    this.queued.add(relay);
    for (const key of keys) this.counts.set(key, this.countOf(key) + 1);
  }

  /**
   * The relay that may dial now, if there is one. It is the newest: in a long queue, the oldest
   * would always reach its deadline during the dial, and none would open.
   */
  takeQueued(): Relay | undefined {
    if (this.queued.size === 0 || this.dialling.size === RELAY_DIALS_MAX) return undefined;
    const relay = [...this.queued].at(-1) as Relay;
    this.queued.delete(relay);
    this.dialling.add(relay);
    return relay;
  }

  onOpen(relay: Relay): void {
    assert(this.dialling.delete(relay), 'relays: one that opens was dialling');
    relay.isOpen = true;
    this.openedTotal += 1;
  }

  end(relay: Relay): void {
    assert(this.all.delete(relay.request.connection), 'relays: each ends once');
    this.queued.delete(relay);
    this.dialling.delete(relay);
    for (const key of relay.keys) {
      if (this.countOf(key) === 1) this.counts.delete(key);
      else this.counts.set(key, this.countOf(key) - 1);
    }
    relay.link?.end();
  }

  onClosed(connection: Connection): void {
    const relay = this.all.get(connection);
    if (relay?.isOpen === false) this.end(relay);
  }
}
