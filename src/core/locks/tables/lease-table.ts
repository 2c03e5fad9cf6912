/**
 * Live leases, indexed by id and by deadline, and linked per session in token order. A lease that
 * has ended may stay as a delay, which has no id, session or owner.
 */
import { DeadlineWheel } from '../../../collections/deadline-wheel.js';
import type { RecordHash } from '../../../collections/digest.js';
import { HashIndex } from '../../../collections/hash-index.js';
import { relinkSlot } from '../../../collections/slot-list.js';
import { ClaimTable } from './claim-table.js';
import { CAPACITY_INITIAL, NONE } from './table.js';

const TAG_LEASE = 2;

export class LeaseTable extends ClaimTable {
  id0 = new Int32Array(CAPACITY_INITIAL);
  id1 = new Int32Array(CAPACITY_INITIAL);
  id2 = new Int32Array(CAPACITY_INITIAL);
  id3 = new Int32Array(CAPACITY_INITIAL);
  /** The fencing token: the revision of the grant. */
  token = new Float64Array(CAPACITY_INITIAL);
  grantedAt = new Float64Array(CAPACITY_INITIAL);
  ttlMs = new Uint32Array(CAPACITY_INITIAL);
  // The next four columns are 0 in a free row and for most leases. Do not write a 0 over a 0: a
  // memory page that is never written takes no memory.
  /** Time from the grant to the last renewal of this lease itself, ms. */
  renewedAfter = new Float64Array(CAPACITY_INITIAL);
  /** The deadline before the last TTL change: a renewal never shortens a lease. */
  deadlineFloor = new Float64Array(CAPACITY_INITIAL);
  metadata = new Uint32Array(CAPACITY_INITIAL);
  /** The highest `metadata_order` under the lease's present id; 0 while it has no metadata. */
  metadataOrder = new Uint32Array(CAPACITY_INITIAL);
  previousInSession = new Int32Array(CAPACITY_INITIAL);
  nextInSession = new Int32Array(CAPACITY_INITIAL);
  /** For rows with options: the list (slot-list.ts) of the lock's holders, or of its delays. */
  previousOnLock = new Int32Array(CAPACITY_INITIAL);
  nextOnLock = new Int32Array(CAPACITY_INITIAL);
  /** For a delay, the revision at which its lease ended; else 0. Its floor is its end. */
  endedRevision = new Float64Array(CAPACITY_INITIAL);
  delayCount = 0;

  /** Keys are lower bounds of the deadlines: a session's renewal does not move them. */
  readonly deadlines = new DeadlineWheel((slot) => this.token[slot] as number);
  private readonly byId = new HashIndex();
  /** Only leases with options. */
  private readonly byToken = new HashIndex();

  /** The leases that have not ended. A set counts once. */
  get liveCount(): number {
    return this.count - this.setEntryCount - this.delayCount;
  }

  isDelay(slot: number): boolean {
    return this.delayCount > 0 && this.endedRevision[slot] !== 0;
  }

  findToken(token: number): number {
    let slot = this.byToken.find(token | 0);
    while (slot !== NONE && this.token[slot] !== token) slot = this.byToken.findNext();
    return slot;
  }

  indexToken(slot: number): void {
    this.byToken.insert((this.token[slot] as number) | 0, slot);
  }

  unindexToken(slot: number): void {
    this.byToken.remove((this.token[slot] as number) | 0, slot);
  }

  changeId(slot: number, id: Int32Array): void {
    this.byId.remove(this.id0[slot] as number, slot);
    this.id0[slot] = id[0] as number;
    this.id1[slot] = id[1] as number;
    this.id2[slot] = id[2] as number;
    this.id3[slot] = id[3] as number;
    this.byId.insert(id[0] as number, slot);
    this.clearOrder(slot);
  }

  private clearOrder(slot: number): void {
    if (this.metadataOrder[slot] !== 0) this.metadataOrder[slot] = 0;
  }

  /** Turns a lease, which is in no list, into a delay that ends at `until`. */
  becomeDelay(slot: number, until: number, endedRevision: number): void {
    this.digest.touch(slot);
    this.byId.remove(this.id0[slot] as number, slot);
    this.id0[slot] = this.id1[slot] = this.id2[slot] = this.id3[slot] = 0;
    this.session[slot] = NONE;
    this.ttlMs[slot] = this.renewedAfter[slot] = 0;
    this.clearOrder(slot);
    this.deadlineFloor[slot] = until;
    this.endedRevision[slot] = endedRevision;
    this.delayCount += 1;
  }

  override columnsNotInSnapshot(): unknown[] {
    const columns = [...super.columnsNotInSnapshot(), this.previousOnLock, this.nextOnLock];
    return this.optionsCount > 0 ? columns : [...columns, this.endedRevision];
  }

  protected override ownerEnds(): readonly [Int32Array, Int32Array] {
    return [this.owners.firstLease, this.owners.lastLease];
  }

  find(id0: number, id1: number, id2: number, id3: number): number {
    let slot = this.byId.find(id0);
    while (slot !== NONE) {
      const isSame = this.id1[slot] === id1 && this.id2[slot] === id2 && this.id3[slot] === id3;
      if (isSame && this.id0[slot] === id0) return slot;
      slot = this.byId.findNext();
    }
    return NONE;
  }

  /** Loads index entries into the CPU cache, by the first word of `count` ids. */
  prefetch(firstWords: Int32Array, count: number): void {
    this.byId.prefetch(firstWords, count);
  }

  /** A slot with its id indexed; the caller sets every other column that is not 0. */
  create(id0: number, id1: number, id2: number, id3: number): number {
    const slot = this.take();
    this.id0[slot] = id0;
    this.id1[slot] = id1;
    this.id2[slot] = id2;
    this.id3[slot] = id3;
    this.previousInSession[slot] = NONE;
    this.nextInSession[slot] = NONE;
    this.byId.insert(id0, slot);
    return slot;
  }

  /** The row must be ordinary. */
  remove(slot: number): void {
    if (this.isDelay(slot)) {
      this.endedRevision[slot] = 0;
      this.delayCount -= 1;
    } else this.byId.remove(this.id0[slot] as number, slot);
    this.clearRow(slot);
  }

  /** Like `remove`, for the lease that `find` has returned last, if no lease came or went since. */
  removeFound(slot: number): void {
    this.byId.removeFound(slot);
    this.clearRow(slot);
  }

  private clearRow(slot: number): void {
    this.deadlines.remove(slot);
    const metadata = this.metadata[slot] as number;
    if (metadata !== 0) {
      this.store.release(metadata);
      this.metadata[slot] = 0;
      this.clearOrder(slot);
    }
    if (this.renewedAfter[slot] !== 0) this.renewedAfter[slot] = 0;
    if (this.deadlineFloor[slot] !== 0) this.deadlineFloor[slot] = 0;
    this.give(slot);
  }

  protected override relink(from: number, to: number): void {
    super.relink(from, to);
    const { locks, sessions } = this;
    const lock = this.lock[to] as number;
    if (locks.holder[lock] === from) locks.holder[lock] = to;
    if (this.flags[to] !== 0) {
      const ends = locks.endsOf(this.isDelay(this.primaryOf(to)));
      relinkSlot(...ends, lock, this.previousOnLock, this.nextOnLock, to, 1);
    }
    if (this.isSetEntry(to)) return;
    this.byId.move(this.id0[to] as number, from, to);
    this.byToken.move((this.token[to] as number) | 0, from, to);
    const session = this.session[to] as number;
    if (session === NONE) return;
    const { firstLease, lastLease } = sessions;
    relinkSlot(firstLease, lastLease, session, this.previousInSession, this.nextInSession, to, 0);
  }

  /** Cluster time in ms of the grant or the last renewal of this lease itself. */
  renewedAt(slot: number): number {
    return (this.grantedAt[slot] as number) + (this.renewedAfter[slot] as number);
  }

  protected override hashClaim(slot: number, hash: RecordHash): void {
    hash.begin(TAG_LEASE);
    hash.word(this.id0[slot] as number);
    hash.word(this.id1[slot] as number);
    hash.word(this.id2[slot] as number);
    hash.word(this.id3[slot] as number);
    this.hashBytes(this.locks.name[this.lock[slot] as number] as number, hash);
    this.sessions.hashIdentity(this.session[slot] as number, hash);
    hash.wordAt(this.principal, slot);
    hash.numberAt(this.token, slot);
    hash.numberAt(this.grantedAt, slot);
    hash.number(this.renewedAt(slot));
    hash.words(this.ttlMs[slot] as number, this.metadataOrder[slot] as number);
    hash.numberAt(this.deadlineFloor, slot);
    this.hashBytes(this.metadata[slot] as number, hash);
    if (this.isDelay(slot)) hash.numberAt(this.endedRevision, slot);
  }
}
