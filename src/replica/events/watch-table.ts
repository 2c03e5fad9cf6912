/**
 * The watches of a node and their positions (I9). A watch is live once it has been sent every
 * applied event; live watches of one name or prefix share one encoding. Other watches catch up from
 * the event ring, or from the history if the ring has overrun them.
 */

import type { Table } from '../../schema/shards/table.js';
import { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { Connection } from '../connections/connection.js';
import { hasPrefix } from '../connections/rights.js';
import type { EventRing } from './event-ring.js';

/** One page of a snapshot: names up to `end` were sent as of `revision`. */
export interface SnapshotPage {
  /** Last name of the page (see keyOf); null on the last page. */
  readonly end: string | null;
  readonly revision: number;
}

/** An event from the history. */
export interface OlderEvent {
  readonly revision: number;
  readonly name: Uint8Array;
  readonly isForAuditors: boolean;
  readonly row: PackValue;
}

/** Every event that its watches may want, up to the revision before `next`. */
export interface OlderPage {
  readonly events: readonly OlderEvent[];
  readonly next: number;
}

/** A pass through the history, from the revision `next` towards `end`. */
interface Sweep {
  next: number;
  end: number;
  /** The watches of the read in progress; empty if there is none. */
  readers: readonly Watch[];
}

export class Watch {
  /** The next revision to look at. */
  next: number;
  /** The revision with which it began. */
  readonly first: number;
  /** True if its caller knows that other shards have a part of its prefix. */
  isPartial = false;
  /** ClockPort µs of the last message sent. */
  sentUs = 0;
  isLive = false;
  isEnded = false;
  /** True while its connection has too many unread bytes. */
  isBlocked = false;
  /** True while its snapshot is being sent; `cursor` is the last name visited. */
  isTakingSnapshot = false;
  cursor: Uint8Array | null = null;
  /** The pages of its snapshot, until the events have passed them all. */
  pages: SnapshotPage[] = [];
  /** A page of the history that begins at or before `next`, until it is sent. */
  older: OlderPage | null = null;
  /** True once the history has failed to read the revision `next`. */
  isUnreadable = false;
  /** Where live watches of the same name or prefix are listed. */
  readonly topic: Topic;

  constructor(
    /** A sequence number from 1, unique on this node. */
    readonly number: number,
    readonly connection: Connection,
    readonly correlation: number,
    topic: Topic,
    next: number,
  ) {
    this.topic = topic;
    this.first = next;
    this.next = next;
  }
}

/** A watched name or prefix. */
export class Topic {
  readonly live = new Set<Watch>();
  /** Watches of it, live or not. */
  count = 0;
  /** Encoded rows not yet sent to its live watches, and their first and last revisions. */
  readonly rows = new OutBuffer();
  rowCount = 0;
  firstRevision = 0;
  lastRevision = 0;

  /** The name, or the first prefix. */
  readonly name: Uint8Array;

  constructor(
    /** One name, or disjoint prefixes in byte order: the part of a prefix that may be watched. */
    readonly names: readonly Uint8Array[],
    readonly isPrefix: boolean,
    readonly key: string,
  ) {
    this.name = names[0] as Uint8Array;
  }

  matchesEvent(ring: EventRing, revision: number): boolean {
    const { names, isPrefix } = this;
    for (let at = 0; at < names.length; at += 1) {
      if (ring.isNamed(revision, names[at] as Uint8Array, isPrefix)) return true;
    }
    return false;
  }

  matches(name: Uint8Array): boolean {
    if (!this.isPrefix && name.length !== this.name.length) return false;
    return this.names.some((prefix) => hasPrefix(name, prefix));
  }
}

/** One character per byte, so that strings compare as the bytes do. */
export function keyOf(bytes: Uint8Array): string {
  // A spread would iterate over the bytes, which is much slower for a long name.
  return Reflect.apply(String.fromCharCode, null, bytes);
}

export class Watches {
  /** Every revision below this has been sent to the live watches. */
  seen = 1;
  /** What this turn may still copy to live watches. */
  bytesLeft = 0;
  /** Topics that may have unsent rows. One may be listed twice. */
  readonly touched: Topic[] = [];
  /** Watches that are not live, in the order in which they are served. Ended ones are skipped. */
  behind: Watch[] = [];
  /** ClockPort µs of the last check for due progress notifications. */
  progressCheckedUs = 0;
  /** The shard map that the watches were last checked against. */
  checkedTables: readonly Table[] = [];
  readonly sweep: Sweep = { next: 0, end: 0, readers: [] };
  private readonly exact = new Map<string, Topic>();
  private readonly ofPrefixes = new Map<string, Topic>();
  /** Indexes the topics of `ofPrefixes` by the length of a prefix, and then by that prefix. */
  private readonly byPrefix = new Map<number, Map<string, Set<Topic>>>();
  private readonly byConnection = new Map<Connection, Map<number, Watch>>();
  /** In the order of their numbers. */
  readonly all = new Set<Watch>();
  private lastNumber = 0;

  get count(): number {
    return this.all.size;
  }

  of(connection: Connection): Watch[] {
    return [...(this.byConnection.get(connection)?.values() ?? [])];
  }

  countOf(connection: Connection): number {
    return this.byConnection.get(connection)?.size ?? 0;
  }

  /** Adds a watch that is behind; `next` is the first revision it wants. */
  add(
    connection: Connection,
    correlation: number,
    names: readonly Uint8Array[],
    isPrefix: boolean,
    next: number,
  ): Watch {
    this.remove(connection, correlation);
    const topic = this.topicOf(names, isPrefix);
    this.lastNumber += 1;
    const watch = new Watch(this.lastNumber, connection, correlation, topic, next);
    topic.count += 1;
    for (const account of connection.accounts) account.watches += 1;
    this.all.add(watch);
    this.behind.push(watch);
    const own = this.byConnection.get(connection);
    if (own === undefined) this.byConnection.set(connection, new Map([[correlation, watch]]));
    else own.set(correlation, watch);
    return watch;
  }

  /** Ends a watch. False when the connection has none of this correlation. */
  remove(connection: Connection, correlation: number): boolean {
    const own = this.byConnection.get(connection);
    const watch = own?.get(correlation);
    if (own === undefined || watch === undefined) return false;
    own.delete(correlation);
    if (own.size === 0) this.byConnection.delete(connection);
    this.leave(watch);
    return true;
  }

  /** Ends the watches of a connection that has closed. */
  removeAll(connection: Connection): void {
    const own = this.byConnection.get(connection);
    if (own === undefined) return;
    this.byConnection.delete(connection);
    for (const watch of own.values()) this.leave(watch);
  }

  /** The watch has been sent everything below `seen`. */
  makeLive(watch: Watch): void {
    watch.isLive = true;
    watch.isBlocked = false;
    watch.pages = [];
    watch.topic.live.add(watch);
  }

  /** This watch is to be caught up from `next` on. */
  makeBehind(watch: Watch, next: number): void {
    watch.isLive = false;
    watch.next = next;
    watch.topic.live.delete(watch);
    this.behind.push(watch);
  }

  /** Calls `visit` with each topic that matches `name`: once, as its prefixes are disjoint. */
  forEachTopic(name: Uint8Array, visit: (topic: Topic) => void): void {
    const key = keyOf(name);
    const exact = this.exact.get(key);
    if (exact !== undefined) visit(exact);
    for (const [length, prefixes] of this.byPrefix) {
      const topics = length > key.length ? undefined : prefixes.get(key.slice(0, length));
      if (topics !== undefined) for (const topic of topics) visit(topic);
    }
  }

  forEachLive(visit: (watch: Watch) => void): void {
    for (const topic of this.topics()) topic.live.forEach(visit);
  }

  /** The most watches that one topic has. */
  greatestFanOut(): number {
    let greatest = 0;
    for (const { count } of this.topics()) greatest = Math.max(greatest, count);
    return greatest;
  }

  private *topics(): Generator<Topic> {
    yield* this.exact.values();
    yield* this.ofPrefixes.values();
  }

  private leave(watch: Watch): void {
    const { topic } = watch;
    watch.isEnded = true;
    topic.live.delete(watch);
    topic.count -= 1;
    for (const account of watch.connection.accounts) account.watches -= 1;
    this.all.delete(watch);
    if (topic.count > 0) return;
    (topic.isPrefix ? this.ofPrefixes : this.exact).delete(topic.key);
    if (topic.isPrefix) for (const prefix of topic.names) this.unlist(topic, keyOf(prefix));
  }

  private list(topic: Topic, prefix: string): void {
    const prefixes = this.byPrefix.get(prefix.length) ?? new Map<string, Set<Topic>>();
    this.byPrefix.set(prefix.length, prefixes);
    prefixes.set(prefix, (prefixes.get(prefix) ?? new Set<Topic>()).add(topic));
  }

  private unlist(topic: Topic, prefix: string): void {
    const prefixes = this.byPrefix.get(prefix.length);
    const topics = prefixes?.get(prefix);
    topics?.delete(topic);
    if (topics?.size === 0) prefixes?.delete(prefix);
    if (prefixes?.size === 0) this.byPrefix.delete(prefix.length);
  }

  private topicOf(names: readonly Uint8Array[], isPrefix: boolean): Topic {
    // A newline separates prefixes safely, because no name has a control character.
    const key = names.map((name) => keyOf(name) + (isPrefix ? '\n' : '')).join('');
    const topics = isPrefix ? this.ofPrefixes : this.exact;
    const known = topics.get(key);
    if (known !== undefined) return known;
    const topic = new Topic(names, isPrefix, key);
    topics.set(key, topic);
    if (isPrefix) for (const prefix of names) this.list(topic, keyOf(prefix));
    return topic;
  }
}

/** True if a snapshot page showed the lock as of `revision` or later. */
export function isInSnapshot({ pages }: Watch, name: Uint8Array, revision: number): boolean {
  if (pages.length === 0) return false;
  const key = keyOf(name);
  // The pages are in the order of their names. This finds the first that ends at or after the key.
  let [low, high] = [0, pages.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { end } = pages[middle] as SnapshotPage;
    if (end === null || key <= end) high = middle;
    else low = middle + 1;
  }
  const page = pages[low];
  return page !== undefined && revision <= page.revision;
}

/** True when the ring no longer has what the watch needs next. */
export function isPassed(watch: Watch, ring: EventRing): boolean {
  return watch.next < ring.oldest;
}
