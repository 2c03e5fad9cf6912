/**
 * The newest committed events (revisions `oldest` to `next` - 1), from which watches resume. They
 * are stored as columns, so recording allocates nothing. The ring grows to a bound and then
 * overwrites the oldest; a restore empties it. Revisions can jump, so walk them with `step`.
 */

import { assert } from '../../collections/assert.js';
import type { LockEvent } from '../../core/locks/event.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { Run } from '../../core/locks/runs/run.js';
import { NAME_BYTES_MAX } from '../../limits.js';
import { EventKind, JUMP_KINDS, LeaseEnd } from '../../schema/events.js';
import type { EventOptions } from '../../schema/rows/lease-options.js';
import type { AuditedEvent } from '../../wire/client/audit.js';
import { WATCH_EVENTS_KEPT, WATCH_EVENTS_LEAST, WATCH_NAME_BYTES_KEPT } from '../limits.js';
import { OptionsRing } from './options-ring.js';
import { RevisionJumps } from './revision-jumps.js';

/** Bytes of name storage per event slot. */
const NAME_BYTES_EACH = WATCH_NAME_BYTES_KEPT / WATCH_EVENTS_KEPT;
const COMPARISONS_PER_ROW = 32;

/** The bytes of a label. `ahead` is how many events later its run ends, and 0 outside a run. */
const CAUSE_SHIFT = 8;
const AHEAD_SHIFT = 16;
const GRANTED = EventKind.Granted;
const RELEASED = EventKind.Ended | (LeaseEnd.Released << CAUSE_SHIFT);

export class EventRing {
  /** The revision with which the ring last began; first ≤ oldest. */
  first = 1;
  /** First revision that is kept; equal to `next` when none is. */
  oldest = 1;
  /** The revision that the next event is to have. */
  next = 1;
  private jumps = new RevisionJumps(1);
  private capacity = WATCH_EVENTS_LEAST;
  private labels = new Int32Array(this.capacity);
  private principals = new Uint32Array(this.capacity);
  private tokens = new Float64Array(this.capacity);
  /** Where the name begins, counted over all names ever written. */
  private nameStarts = new Float64Array(this.capacity);
  private nameLengths = new Uint16Array(this.capacity);
  // Of a run, only the last event writes the next four columns. It is evicted after the others.
  private places = new Float64Array(this.capacity);
  private stamps = new Float64Array(this.capacity);
  /** The entry that has the event, and the position in it of the command that caused it. */
  private indexes = new Float64Array(this.capacity);
  private positions = new Int32Array(this.capacity);
  private readonly options: OptionsRing;
  private names = new Uint8Array(this.nameCapacity);
  private namesView = new DataView(this.names.buffer);
  /** Bytes of names ever written, gaps included, and where in `names` that is. */
  private namesEnd = 0;
  private namesAt = 0;
  /** One for each name that was compared, and for every four bytes that matched. */
  private compared = 0;

  constructor(private readonly eventsMax = WATCH_EVENTS_KEPT) {
    this.options = new OptionsRing(Math.max(eventsMax, WATCH_EVENTS_LEAST));
  }

  /** A power of two. */
  private get nameCapacity(): number {
    return Math.max(this.capacity * NAME_BYTES_EACH, 2 * NAME_BYTES_MAX);
  }

  /** Forgets everything; the next event has `revision`. */
  begin(revision: number): void {
    this.first = revision;
    this.oldest = revision;
    this.next = revision;
    this.jumps = new RevisionJumps(revision);
    this.options.clear();
  }

  /** The revision `count` events on. With 0, the first from `revision` that was not skipped. */
  step(revision: number, count: number): number {
    return this.jumps.revisionOf(this.jumps.ordinalOf(revision) + count);
  }

  /** The number of events from `from` up to, but not including, `to`. */
  distance(from: number, to: number): number {
    return this.jumps.ordinalOf(to) - this.jumps.ordinalOf(from);
  }

  /** The number of events from `revision` on. Those from before the ring began are left out. */
  countFrom(revision: number): number {
    return Math.max(0, this.distance(Math.max(revision, this.jumps.since), this.next));
  }

  /** Takes the events that `machine` holds: those of an entry, or of a part of it. */
  record(machine: LockMachine): void {
    const { events, now, appliedIndex } = machine;
    for (let i = 0; i < events.count; i += 1) {
      const event = events.at(i);
      if (event.revision !== this.next) this.jumpTo(event);
      if (this.capacity < this.eventsMax && this.lacksRoom(1)) this.grow();
      const slot = this.slotOf(event.revision);
      this.labels[slot] = event.kind | (event.cause << CAUSE_SHIFT);
      this.principals[slot] = event.principal;
      this.tokens[slot] = event.token;
      this.places[slot] = event.place;
      this.stamps[slot] = now;
      this.indexes[slot] = appliedIndex;
      this.positions[slot] = event.position;
      if (event.options !== null) this.options.set(this.jumps.ordinalOf(this.next), event.options);
      this.keepName(slot, machine, event.name);
      this.next += 1;
    }
    if (this.next > this.oldest) this.forget();
  }

  /** Takes the events of a run, which has at least one. */
  recordRun(machine: LockMachine, run: Run): void {
    const { now, appliedIndex } = machine;
    if (run.firstRevision !== this.next) this.begin(run.firstRevision);
    const { count, firstPosition } = run;
    while (this.capacity < this.eventsMax && this.lacksRoom(count)) this.grow();
    const { labels, principals, tokens } = this;
    const first = this.slotOf(this.next);
    const mask = this.capacity - 1;
    for (let row = 0; row < count; row += 1) {
      const slot = (first + row) & mask;
      labels[slot] = (run.isGrant(row) ? GRANTED : RELEASED) | ((count - 1 - row) << AHEAD_SHIFT);
      principals[slot] = run.principals[row] as number;
      tokens[slot] = run.tokens[row] as number;
      this.keepName(slot, machine, run.names[row] as number);
    }
    const last = (first + count - 1) & mask;
    this.places[last] = 0;
    this.stamps[last] = now;
    this.indexes[last] = appliedIndex;
    this.positions[last] = firstPosition + count - 1;
    this.next += count;
    this.forget();
  }

  kindOf(revision: number): number {
    return (this.labels[this.slotOf(revision)] as number) & 0xff;
  }
  causeOf(revision: number): number {
    return ((this.labels[this.slotOf(revision)] as number) >> CAUSE_SHIFT) & 0xff;
  }
  principalOf(revision: number): number {
    return this.principals[this.slotOf(revision)] as number;
  }
  tokenOf(revision: number): number {
    return this.tokens[this.slotOf(revision)] as number;
  }
  placeOf(revision: number): number {
    return this.places[this.lastSlotOf(revision)] as number;
  }
  /** Cluster time of the entry, ms. */
  stampOf(revision: number): number {
    return this.stamps[this.lastSlotOf(revision)] as number;
  }

  optionsOf(revision: number): EventOptions | null {
    return this.options.get(this.jumps.ordinalOf(revision));
  }

  /** Log index of the entry. */
  indexOf(revision: number): number {
    return this.indexes[this.lastSlotOf(revision)] as number;
  }

  /** The whole event. Its name is valid until the next record(). */
  eventAt(revision: number): AuditedEvent & { name: Uint8Array; clusterTime: number } {
    return {
      revision,
      kind: this.kindOf(revision),
      name: this.nameOf(revision),
      token: this.tokenOf(revision),
      place: this.placeOf(revision),
      cause: this.causeOf(revision),
      principal: this.principalOf(revision),
      clusterTime: this.stampOf(revision),
      position: (this.positions[this.lastSlotOf(revision)] as number) - this.aheadOf(revision),
      options: this.optionsOf(revision),
    };
  }

  /** The lock's name: a view that is valid until the next record(). */
  nameOf(revision: number): Uint8Array {
    const slot = this.slotOf(revision);
    const start = (this.nameStarts[slot] as number) % this.names.length;
    return this.names.subarray(start, start + (this.nameLengths[slot] as number));
  }

  /** True if the event has this name, or one that begins with it. It allocates nothing. */
  isNamed(revision: number, name: Uint8Array, isPrefix: boolean): boolean {
    const slot = this.slotOf(revision);
    const length = this.nameLengths[slot] as number;
    this.compared += 1;
    if (isPrefix ? length < name.length : length !== name.length) return false;
    const { names } = this;
    const start = (this.nameStarts[slot] as number) & (names.length - 1);
    let at = 0;
    while (at < name.length && names[start + at] === name[at]) at += 1;
    this.compared += at >> 2;
    return at === name.length;
  }

  /** The work of `isNamed` since the last call, in rows of a scan. */
  takeRowsScanned(): number {
    const rows = this.compared / COMPARISONS_PER_ROW;
    this.compared = 0;
    return rows;
  }

  private jumpTo({ kind, place, revision }: LockEvent): void {
    if (!JUMP_KINDS.includes(kind) || place !== this.next - 1) {
      this.begin(revision);
      return;
    }
    this.jumps.add(this.next, revision, this.oldest);
    this.next = revision;
  }

  private slotOf(revision: number): number {
    return this.jumps.ordinalOf(revision) & (this.capacity - 1);
  }

  private aheadOf(revision: number): number {
    return (this.labels[this.slotOf(revision)] as number) >> AHEAD_SHIFT;
  }

  /** The slot of the last event of the run, or of the event itself. */
  private lastSlotOf(revision: number): number {
    const slot = this.slotOf(revision);
    return (slot + ((this.labels[slot] as number) >> AHEAD_SHIFT)) & (this.capacity - 1);
  }

  /** True if `more` events could evict the oldest, by count or by name storage. */
  private lacksRoom(more: number): boolean {
    const count = this.distance(this.oldest, this.next);
    if (count === 0) return false;
    const nameBytes = this.namesEnd - (this.nameStarts[this.slotOf(this.oldest)] as number);
    return (
      count + more > this.capacity || nameBytes + (more + 1) * NAME_BYTES_MAX > this.names.length
    );
  }

  /** Names are never split: where the longest would not fit, they begin at the start again. */
  private keepName(slot: number, machine: LockMachine, name: number): void {
    const left = this.names.length - this.namesAt;
    if (left < NAME_BYTES_MAX) {
      this.namesEnd += left;
      this.namesAt = 0;
    }
    const length = machine.copyName(name, this.namesView, this.namesAt);
    assert(length <= NAME_BYTES_MAX, 'events: a name fits the ring of names');
    this.nameStarts[slot] = this.namesEnd;
    this.nameLengths[slot] = length;
    this.namesEnd += length;
    this.namesAt += length;
  }

  /** Evicts events beyond the capacity, and those whose names were overwritten. */
  private forget(): void {
    if (this.distance(this.oldest, this.next) > this.capacity) {
      this.oldest = this.step(this.next, -this.capacity);
    }
    const first = this.namesEnd - this.names.length;
    while ((this.nameStarts[this.slotOf(this.oldest)] as number) < first) {
      this.oldest = this.step(this.oldest, 1);
    }
  }

  /** Doubles the rings; the events and their names move. */
  private grow(): void {
    const old = { ...this };
    const oldMask = this.capacity - 1;
    this.capacity *= 2;
    this.labels = new Int32Array(this.capacity);
    this.principals = new Uint32Array(this.capacity);
    this.tokens = new Float64Array(this.capacity);
    this.places = new Float64Array(this.capacity);
    this.stamps = new Float64Array(this.capacity);
    this.nameStarts = new Float64Array(this.capacity);
    this.nameLengths = new Uint16Array(this.capacity);
    this.indexes = new Float64Array(this.capacity);
    this.positions = new Int32Array(this.capacity);
    this.names = new Uint8Array(this.nameCapacity);
    this.namesView = new DataView(this.names.buffer);
    this.namesEnd = 0;
    for (let revision = this.oldest; revision < this.next; revision = this.step(revision, 1)) {
      const from = this.jumps.ordinalOf(revision) & oldMask;
      const to = this.slotOf(revision);
      this.labels[to] = old.labels[from] as number;
      this.principals[to] = old.principals[from] as number;
      this.tokens[to] = old.tokens[from] as number;
      this.places[to] = old.places[from] as number;
      this.stamps[to] = old.stamps[from] as number;
      this.indexes[to] = old.indexes[from] as number;
      this.positions[to] = old.positions[from] as number;
      const start = (old.nameStarts[from] as number) % old.names.length;
      const length = old.nameLengths[from] as number;
      this.names.set(old.names.subarray(start, start + length), this.namesEnd);
      this.nameStarts[to] = this.namesEnd;
      this.nameLengths[to] = length;
      this.namesEnd += length;
    }
    this.namesAt = this.namesEnd;
  }
}
