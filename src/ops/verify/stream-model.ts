/**
 * A model that validates the audit stream and shares no code with the lock machine. It checks for
 * gapless revisions, increasing tokens, a single holder, queue order, and no acquires of disabled
 * locks. State from before the stream's first event is treated as unknown.
 */
import { crc32 } from 'node:zlib';
import type { Json } from '../../views/event-json.js';

/** Two nodes' streams are compared in blocks of this many revisions. */
export const BLOCK_REVISIONS = 1_000;
const UNKNOWN = -1;

/** The rules that an event can violate. */
export const StreamRule = {
  /** Every revision appears once and in order, with a known event type. */
  Order: 0,
  /** Tokens increase, and each equals the revision of its grant. */
  Tokens: 1,
  /** One holder at a time. */
  Holders: 2,
  /** Waiters are granted in queue order. */
  Queues: 3,
  /** A disabled lock accepts no new acquires. */
  Disabled: 4,
} as const;
export type StreamRule = (typeof StreamRule)[keyof typeof StreamRule];

/** Receives each violation. */
export interface StreamFaults {
  add(rule: StreamRule, revision: number, name: string, found: string): void;
}

/** Event types that change no lock's state. */
const INFORMATIONAL: ReadonlySet<unknown> = new Set([
  ...['refused', 'fenced', 'expelled', 'members'],
  ...['access', 'settings', 'read', 'grace'],
]);

/** A lock's live state, as read from a node. */
export interface ShownLock {
  readonly name: string;
  /** Revision of its last grant or end. */
  readonly lastRevision: number;
  /** The holder's token, or 0 if the lock is free. */
  readonly token: number;
  readonly waiters: number;
}

class LockModel {
  /** The holder's token, 0 if the lock is free, or UNKNOWN until an event reveals it. */
  holder: number;
  lastRevision = 0;
  /** The waiters' queue tickets, in order. */
  readonly places = new Set<number>();

  /** @param isWhole true if the whole queue is known. */
  constructor(public isWhole: boolean) {
    this.holder = isWhole ? 0 : UNKNOWN;
  }
}

export class StreamModel {
  /** The revision that the next event must have. */
  next: number;
  /** The CRC-32 of each completely read block, by block number. */
  readonly blocks = new Map<number, number>();
  events = 0;
  private readonly locks = new Map<string, LockModel>();
  /** The disabled names and prefixes. */
  private readonly disabled = new Map<
    string,
    { readonly name: string; readonly isPrefix: boolean }
  >();
  private lastToken = 0;
  private blockCrc = 0;
  private isBlockWhole = false;
  /** True if no lock was held or waited for at the start of the stream. */
  private isFromNothing: boolean;

  /**
   * @param first the stream's first revision.
   * @param isWhole false if the stream is filtered by prefix, which leaves gaps in the revisions.
   */
  constructor(
    private readonly first: number,
    private readonly faults: StreamFaults,
    private readonly isWhole = true,
  ) {
    this.next = first;
    this.isFromNothing = first === 1;
  }

  /** Names of the locks that are held or waited for, as far as is known. */
  *activeNames(): Generator<string> {
    for (const [name, { holder, places }] of this.locks) {
      if (holder > 0 || places.size > 0) yield name;
    }
  }

  /** Token of the holder of each lock that is held, as far as is known. */
  *holders(): Generator<readonly [string, number]> {
    for (const [name, { holder }] of this.locks) if (holder > 0) yield [name, holder];
  }

  take(event: Json): void {
    const revision = Number(event['revision']);
    const name = String(event['name']);
    this.countUp(revision, name);
    this.events += 1;
    this.addToBlock(revision, event);
    const { type } = event;
    if (type === 'restored') {
      this.onRestored(revision);
      return;
    }
    if (INFORMATIONAL.has(type)) return;
    if (type === 'disabled' || type === 'enabled') this.onRule(revision, name, event);
    else this.onLock(revision, name, event);
  }

  private countUp(revision: number, name: string): void {
    const { Order } = StreamRule;
    if (revision < this.next) {
      this.report(Order, revision, name, `it comes after revision ${this.next - 1}`);
    } else if (revision > this.next && this.isWhole) {
      const [first, last] = [this.next, revision - 1];
      const gap = first === last ? `revision ${first} is` : `revisions ${first} to ${last} are`;
      this.report(Order, revision, name, `${gap} missing before it`);
    }
    this.next = Math.max(this.next, revision + 1);
  }

  private onRule(revision: number, name: string, event: Json): void {
    const isPrefix = event['place'] === 1;
    const key = `${isPrefix ? 'p' : 'n'}${name}`;
    const isOn = this.disabled.has(key);
    const { Disabled } = StreamRule;
    if (event['type'] === 'disabled') {
      if (isOn) this.report(Disabled, revision, name, 'disabled, which it was already');
      this.disabled.set(key, { name, isPrefix });
    } else {
      const isNews = !isOn && this.first === 1 && this.isWhole;
      if (isNews) this.report(Disabled, revision, name, 'enabled, and was not disabled');
      this.disabled.delete(key);
    }
  }

  private onLock(revision: number, name: string, event: Json): void {
    const lock = this.locks.get(name) ?? new LockModel(this.isFromNothing);
    this.locks.set(name, lock);
    const token = Number(event['fencing_token']);
    const place = Number(event['place']);
    switch (event['type']) {
      case 'granted':
        this.onGranted(lock, revision, name, token, place);
        break;
      case 'ended':
        this.onEnded(lock, revision, name, token);
        break;
      case 'queued':
        if (place !== revision) {
          this.report(StreamRule.Queues, revision, name, `queued with place ${place}`);
        }
        this.checkEnabled(revision, name, 'queued');
        lock.places.add(place);
        break;
      case 'left':
        this.leave(lock, revision, name, place);
        break;
      default:
        this.report(
          StreamRule.Order,
          revision,
          name,
          `an event of a kind that is not known: ${event['type']}`,
        );
    }
    if (lock.isWhole && lock.holder === 0 && lock.places.size === 0) this.locks.delete(name);
  }

  /** Describes how a live lock differs from the model; null if they match. */
  compare(shown: ShownLock): string | null {
    const { name, token, waiters, lastRevision } = shown;
    const lock = this.locks.get(name);
    if (lock === undefined) {
      const isOld = token < this.first && lastRevision < this.first && this.first > 1;
      const isIdle = token === 0 && waiters === 0;
      return isOld || isIdle ? null : `shown with token ${token}, the stream says it is free`;
    }
    const { holder, places, isWhole } = lock;
    const isFree = holder <= 0 && places.size === 0;
    if (isFree && token === 0 && waiters === 0) return null;
    if (holder !== UNKNOWN && holder !== token) {
      return `shown with token ${token}, by the stream it is ${holder}`;
    }
    if (lock.lastRevision > 0 && lock.lastRevision !== lastRevision) {
      return `shown with last revision ${lastRevision}, by the stream it is ${lock.lastRevision}`;
    }
    const isRight = isWhole ? places.size === waiters : places.size <= waiters;
    return isRight ? null : `shown with ${waiters} waiters, by the stream it has ${places.size}`;
  }

  /** A restore must be the new cluster's first event, and leaves no lock held. */
  private onRestored(revision: number): void {
    if (revision === this.first) this.isFromNothing = true;
    else
      this.report(
        StreamRule.Order,
        revision,
        'the cluster',
        'restored in the middle of its stream',
      );
  }

  private onGranted(
    lock: LockModel,
    revision: number,
    name: string,
    token: number,
    place: number,
  ): void {
    if (token !== revision) {
      this.report(StreamRule.Tokens, revision, name, `granted with token ${token}`);
    }
    if (token <= this.lastToken) {
      const found = `token ${token} is not above token ${this.lastToken}`;
      this.report(StreamRule.Tokens, revision, name, found);
    }
    this.lastToken = Math.max(this.lastToken, token);
    if (lock.holder > 0) {
      const found = `granted while token ${lock.holder} has not ended`;
      this.report(StreamRule.Holders, revision, name, found);
    }
    if (place > 0) this.serve(lock, revision, name, place);
    else this.onGrantedAtOnce(lock, revision, name);
    lock.holder = token;
    lock.lastRevision = revision;
  }

  private onEnded(lock: LockModel, revision: number, name: string, token: number): void {
    const isOld = lock.holder === UNKNOWN && token < this.first;
    if (lock.holder !== token && !isOld) {
      const holder = lock.holder > 0 ? `token ${lock.holder} holds it` : 'nobody holds it';
      this.report(StreamRule.Holders, revision, name, `token ${token} ended, and ${holder}`);
    }
    lock.holder = 0;
    lock.lastRevision = revision;
  }

  /** A waiter that is granted the lock must be at the head of the queue. */
  private serve(lock: LockModel, revision: number, name: string, place: number): void {
    const [first] = lock.places;
    const isOld = !lock.isWhole && place < this.first;
    if (first !== place && !isOld) {
      const found = `place ${place} is granted, first is ${first ?? 'nobody'}`;
      this.report(StreamRule.Queues, revision, name, found);
    }
    lock.places.delete(place);
  }

  private leave(lock: LockModel, revision: number, name: string, place: number): void {
    const isOld = !lock.isWhole && place < this.first;
    if (!lock.places.delete(place) && !isOld) {
      const found = `place ${place} leaves, and is not in the queue`;
      this.report(StreamRule.Queues, revision, name, found);
    }
  }

  /** An immediate grant requires an empty queue and an enabled lock. */
  private onGrantedAtOnce(lock: LockModel, revision: number, name: string): void {
    if (lock.places.size > 0) {
      this.report(StreamRule.Queues, revision, name, 'granted ahead of its waiters');
    }
    this.checkEnabled(revision, name, 'granted');
    lock.isWhole = true;
  }

  private checkEnabled(revision: number, name: string, what: string): void {
    for (const rule of this.disabled.values()) {
      const isCovered = rule.isPrefix ? name.startsWith(rule.name) : name === rule.name;
      if (!isCovered) continue;
      const message = `${what} while ${rule.name}${rule.isPrefix ? '*' : ''} is disabled`;
      this.report(StreamRule.Disabled, revision, name, message);
    }
  }

  private report(rule: StreamRule, revision: number, name: string, found: string): void {
    this.faults.add(rule, revision, name, found);
  }

  private addToBlock(revision: number, event: Json): void {
    const at = revision % BLOCK_REVISIONS;
    if (at === 0) {
      this.blockCrc = 0;
      this.isBlockWhole = true;
    }
    // A node adds the names when it is asked, and forgets those of long-removed principals.
    const logged = { ...event, principal_name: undefined, actor_name: undefined };
    this.blockCrc = crc32(JSON.stringify(logged), this.blockCrc);
    if (at !== BLOCK_REVISIONS - 1 || !this.isBlockWhole) return;
    this.blocks.set((revision - at) / BLOCK_REVISIONS, this.blockCrc);
  }
}

/** The first revisions of the blocks that both models have read and that differ. */
export function differingBlocks(left: StreamModel, right: StreamModel): number[] {
  const differing: number[] = [];
  for (const [block, crc] of left.blocks) {
    const other = right.blocks.get(block);
    if (other !== undefined && other !== crc) differing.push(block * BLOCK_REVISIONS);
  }
  return differing;
}
