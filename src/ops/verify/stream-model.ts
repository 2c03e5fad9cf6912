/**
 * A model that validates the audit stream and shares no code with the lock machine. It checks for
 * gapless revisions, rising tokens, grants that fit, whole sets, queue order, and no acquires of
 * disabled locks. State from before the stream's first event is treated as unknown.
 *
 * Invariant: it keeps only the locks that are in use, or that were at the stream's first event.
 */
import { crc32 } from 'node:zlib';
import type { Json } from '../../views/event-json.js';
import { LockModel, type ShownLock } from './lock-model.js';
import { SetCheck } from './set-check.js';
import { type LockEvent, lockEventOf, type StreamFaults, StreamRule } from './stream-event.js';

/** Two nodes' streams are compared in blocks of this many revisions. */
export const BLOCK_REVISIONS = 1_000;

/** Event types that change no lock's state. */
const INFORMATIONAL: ReadonlySet<unknown> = new Set([
  ...['refused', 'fenced', 'expelled', 'members'],
  ...['access', 'settings', 'read', 'grace', 'jumped'],
]);

export class StreamModel {
  /** The revision that the next event must have. */
  next: number;
  /** The CRC-32 of each completely read block, by block number. */
  readonly blocks = new Map<number, number>();
  events = 0;
  /** The revision of the last change of the shard map. */
  private movedAt = 0;
  private readonly locks = new Map<string, LockModel>();
  /** The disabled names and prefixes. */
  private readonly disabled = new Map<
    string,
    { readonly name: string; readonly isPrefix: boolean }
  >();
  private readonly sets: SetCheck;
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
    this.sets = new SetCheck(first, faults, isWhole);
  }

  /** Names of the locks that are held, delayed or waited for, as far as is known. */
  *activeNames(): Generator<string> {
    for (const [name, { isActive }] of this.locks) if (isActive) yield name;
  }

  /** Token of the oldest holder of each lock that is held, as far as is known. */
  *holders(): Generator<readonly [string, number]> {
    for (const [name, { oldestToken }] of this.locks)
      if (oldestToken > 0) yield [name, oldestToken];
  }

  take(json: Json): void {
    const event = lockEventOf(json);
    const { type, revision, name } = event;
    // Only these two types skip revisions. Their `place` is the previous event's revision.
    const mayJump = type === 'shards' || type === 'jumped';
    if (mayJump && event.place < this.next) this.next = Math.max(this.next, revision);
    this.countUp(revision, name);
    this.events += 1;
    this.addToBlock(revision, json);
    this.sets.take(event);
    if (type === 'restored') this.onRestored(revision);
    else if (type === 'shards') this.movedAt = revision;
    else if (type === 'disabled' || type === 'enabled') this.onRule(revision, name, json);
    else if (!INFORMATIONAL.has(type)) this.onLock(event);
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

  private onLock(event: LockEvent): void {
    const { type, revision, name, place, previousToken } = event;
    const lock = this.locks.get(name) ?? new LockModel(this.first, this.isFromNothing, this.faults);
    this.locks.set(name, lock);
    const isNew = type === 'queued' || (type === 'granted' && place === 0 && previousToken === 0);
    if (isNew) this.checkEnabled(revision, name, type);
    lock.take(event);
    if (lock.isForgettable) this.locks.delete(name);
  }

  /** Describes how a live lock differs from the model; null if they match. */
  compare(shown: ShownLock): string | null {
    const { name, token, waiters, lastRevision, isDelayed, mode = 'exclusive' } = shown;
    const lock = this.locks.get(name);
    if (lock !== undefined) return lock.compare(shown, this.movedAt);
    const isOld = token < this.first && lastRevision < this.first && this.first > 1;
    // Shared leases may have come and gone beside a delay from before the stream.
    const mayBeDelayed = !this.isFromNothing && mode !== 'exclusive';
    const isIdle = token === 0 && waiters === 0 && (!isDelayed || mayBeDelayed);
    const state = isDelayed ? 'a delay' : `token ${token}`;
    return isOld || isIdle ? null : `shown with ${state}, the stream says it is free`;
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

  private checkEnabled(revision: number, name: string, what: string): void {
    for (const rule of this.disabled.values()) {
      const isCovered = rule.isPrefix ? name.startsWith(rule.name) : name === rule.name;
      if (!isCovered) continue;
      const which = rule.isPrefix ? `the prefix '${rule.name}'` : rule.name;
      const message = `${what} while ${which} is disabled`;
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
export function differingBlocks(
  left: Pick<StreamModel, 'blocks'>,
  right: Pick<StreamModel, 'blocks'>,
): number[] {
  const differing: number[] = [];
  for (const [block, crc] of left.blocks) {
    const other = right.blocks.get(block);
    if (other !== undefined && other !== crc) differing.push(block * BLOCK_REVISIONS);
  }
  return differing;
}
