/**
 * Queued acquires, indexed by ticket (`place`) and by deadline, and linked per lock and per
 * session. One without a session slot belongs to an implicit session.
 */
import { DeadlineWheel } from '../../../collections/deadline-wheel.js';
import type { RecordHash } from '../../../collections/digest.js';
import { HashIndex } from '../../../collections/hash-index.js';
import { relinkSlot } from '../../../collections/slot-list.js';
import { ClaimTable } from './claim-table.js';
import { CAPACITY_INITIAL, NONE } from './table.js';

const TAG_WAIT = 4;

export class WaitTable extends ClaimTable {
  /** The revision of the queued event: the wait's number, and its order everywhere. */
  place = new Float64Array(CAPACITY_INITIAL);
  /** The slot of the pending result: `result` for a sequence, else `freeResult`. One is NONE. */
  result = new Int32Array(CAPACITY_INITIAL);
  freeResult = new Int32Array(CAPACITY_INITIAL);
  queuedAt = new Float64Array(CAPACITY_INITIAL);
  /** queuedAt + wait_ms. */
  until = new Float64Array(CAPACITY_INITIAL);
  /** Implicit session: when it lapses unless it is kept alive again. */
  keptUntil = new Float64Array(CAPACITY_INITIAL);
  ttlMs = new Float64Array(CAPACITY_INITIAL);
  metadata = new Uint32Array(CAPACITY_INITIAL);
  previousInQueue = new Int32Array(CAPACITY_INITIAL);
  nextInQueue = new Int32Array(CAPACITY_INITIAL);
  previousInSession = new Int32Array(CAPACITY_INITIAL);
  nextInSession = new Int32Array(CAPACITY_INITIAL);

  /** Keys are lower bounds: a session's renewal and a keep-alive do not move them. */
  readonly deadlines = new DeadlineWheel((slot) => this.place[slot] as number);
  private readonly byPlace = new HashIndex();

  findPlace(place: number): number {
    let slot = this.byPlace.find(place | 0);
    while (slot !== NONE) {
      if (this.place[slot] === place) return slot;
      slot = this.byPlace.findNext();
    }
    return NONE;
  }

  create(place: number): number {
    const slot = this.take();
    this.place[slot] = place;
    this.result[slot] = this.freeResult[slot] = NONE;
    this.previousInSession[slot] = NONE;
    this.nextInSession[slot] = NONE;
    this.byPlace.insert(place | 0, slot);
    return slot;
  }

  /** The row must be ordinary. */
  remove(slot: number): void {
    this.byPlace.remove((this.place[slot] as number) | 0, slot);
    this.deadlines.remove(slot);
    const metadata = this.metadata[slot] as number;
    if (metadata !== 0) this.store.release(metadata);
    this.give(slot);
  }

  protected override relink(from: number, to: number): void {
    super.relink(from, to);
    const { locks, sessions } = this;
    const lock = this.lock[to] as number;
    const [before, after] = [this.previousInQueue[to] as number, this.nextInQueue[to] as number];
    if (before === NONE) locks.setFirstWait(lock, to);
    else this.nextInQueue[before] = to;
    if (after === NONE) locks.setLastWait(lock, to);
    else this.previousInQueue[after] = to;
    if (this.isSetEntry(to)) return;
    this.byPlace.move((this.place[to] as number) | 0, from, to);
    const session = this.session[to] as number;
    if (session === NONE) return;
    const { firstWait, lastWait } = sessions;
    relinkSlot(firstWait, lastWait, session, this.previousInSession, this.nextInSession, to, 0);
  }

  protected override ownerEnds(): readonly [Int32Array, Int32Array] {
    return [this.owners.firstWait, this.owners.lastWait];
  }

  protected override hashClaim(slot: number, hash: RecordHash): void {
    hash.begin(TAG_WAIT);
    hash.numberAt(this.place, slot);
    this.hashBytes(this.locks.name[this.lock[slot] as number] as number, hash);
    this.sessions.hashIdentity(this.session[slot] as number, hash);
    hash.wordAt(this.principal, slot);
    hash.numberAt(this.queuedAt, slot);
    hash.numberAt(this.until, slot);
    hash.numberAt(this.keptUntil, slot);
    hash.numberAt(this.ttlMs, slot);
    this.hashBytes(this.metadata[slot] as number, hash);
  }
}
