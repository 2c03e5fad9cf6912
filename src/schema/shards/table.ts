/**
 * The table of a prefix: an ownership record for each hash slot, stored as runs of equal records. A
 * table is never changed, so a new prefix shares the runs of its parent, and a change shows as a
 * new identity.
 */
import { startsWithText } from '../../collections/byte-text.js';
import {
  HASH_SLOTS,
  type HashSlotSet,
  hasHashSlot,
  hashSlotOf,
  hashSlotOfTag,
} from './hash-slot.js';

/** The part of an ownership record that is copied between shards. */
export interface Ownership {
  readonly owner: number;
  readonly previous: number;
  /** The revision at which `previous` gave the slot. Every later token of its names is higher. */
  readonly epoch: number;
  /** How long `previous` still kept results of free-form requests when it gave the slot. */
  readonly detourMs: number;
}

/** The rest is in one shard's own time and revisions, and is 0 outside that shard. */
export interface LocalOwnership extends Ownership {
  readonly detourUntil: number;
  readonly pausedUntil: number;
  /** The revision at which this shard last gave or took the slot. */
  readonly changedAt: number;
}

/** The slots from `start` up to, but not including, `end`. */
export interface SlotRange {
  readonly start: number;
  readonly end: number;
  readonly ownership: LocalOwnership;
}

export interface Table {
  /** One character for each byte. */
  readonly prefix: string;
  /** RUN_CELLS numbers for each run. Starts rise from 0, and neighbours differ. */
  readonly cells: Float64Array;
}

/** The positions within a run. They are on disk, and the first WIRE_CELLS are on the wire. */
export const Cell = {
  Start: 0,
  Owner: 1,
  Previous: 2,
  Epoch: 3,
  DetourMs: 4,
  DetourUntil: 5,
  PausedUntil: 6,
  ChangedAt: 7,
} as const;
export const RUN_CELLS = 8;
export const WIRE_CELLS = 5;

/** Shard 0 owns every slot of it. */
export function initialTable(prefix: string): Table {
  return { prefix, cells: new Float64Array(RUN_CELLS) };
}

/** An ownership record with nothing but this ownership. */
export function localOwnership({ owner, previous, epoch, detourMs }: Ownership): LocalOwnership {
  return { owner, previous, epoch, detourMs, detourUntil: 0, pausedUntil: 0, changedAt: 0 };
}

/** The position in `cells` of the run that has this slot. */
export function findRun({ cells }: Table, hashSlot: number): number {
  let low = 0;
  let high = cells.length / RUN_CELLS - 1;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if ((cells[middle * RUN_CELLS] as number) <= hashSlot) low = middle;
    else high = middle - 1;
  }
  return low * RUN_CELLS;
}

/** The same for a name. It allocates nothing, and hashes only if the table has several runs. */
export function findName(table: Table, bytes: Uint8Array, offset: number, length: number): number {
  return table.cells.length === RUN_CELLS ? 0 : findRun(table, hashSlotOf(bytes, offset, length));
}

export function ownershipAt({ cells }: Table, at: number): LocalOwnership {
  return {
    owner: cells[at + Cell.Owner] as number,
    previous: cells[at + Cell.Previous] as number,
    epoch: cells[at + Cell.Epoch] as number,
    detourMs: cells[at + Cell.DetourMs] as number,
    detourUntil: cells[at + Cell.DetourUntil] as number,
    pausedUntil: cells[at + Cell.PausedUntil] as number,
    changedAt: cells[at + Cell.ChangedAt] as number,
  };
}

function endOf({ cells }: Table, at: number): number {
  return cells[at + RUN_CELLS] ?? HASH_SLOTS;
}

export function* runsOf(table: Table): Generator<SlotRange> {
  for (let at = 0; at < table.cells.length; at += RUN_CELLS) {
    yield {
      start: table.cells[at] as number,
      end: endOf(table, at),
      ownership: ownershipAt(table, at),
    };
  }
}

/** The runs of `table`, split so that `other` too has one ownership record in each. */
export function* runsOfBoth(
  table: Table,
  other: Table,
): Generator<SlotRange & { readonly other: LocalOwnership }> {
  for (let start = 0; start < HASH_SLOTS; ) {
    const [at, otherAt] = [findRun(table, start), findRun(other, start)];
    const end = Math.min(endOf(table, at), endOf(other, otherAt));
    yield { start, end, ownership: ownershipAt(table, at), other: ownershipAt(other, otherAt) };
    start = end;
  }
}

/** Builds a table from runs in the order of their starts, and joins equal neighbours. */
export function tableFrom(prefix: string, runs: Iterable<Omit<SlotRange, 'end'>>): Table {
  const cells: number[] = [];
  for (const { start, ownership } of runs) {
    const { owner, previous, epoch, detourMs, detourUntil, pausedUntil, changedAt } = ownership;
    const values = [owner, previous, epoch, detourMs, detourUntil, pausedUntil, changedAt];
    const last = cells.length - values.length;
    if (values.some((value, at) => value !== cells[last + at])) cells.push(start, ...values);
  }
  return { prefix, cells: Float64Array.from(cells) };
}

/**
 * A table in which `change` has replaced the ownership records of `slots`. It gets the number of
 * such slots.
 */
export function rewrite(
  table: Table,
  slots: HashSlotSet,
  change: (ownership: LocalOwnership, count: number) => LocalOwnership,
): Table {
  const runs: Omit<SlotRange, 'end'>[] = [];
  for (const { start: first, end, ownership } of runsOf(table)) {
    for (let hashSlot = first; hashSlot < end; ) {
      const start = hashSlot;
      const isChosen = hasHashSlot(slots, hashSlot);
      while (hashSlot < end && hasHashSlot(slots, hashSlot) === isChosen) hashSlot += 1;
      runs.push({ start, ownership: isChosen ? change(ownership, hashSlot - start) : ownership });
    }
  }
  return tableFrom(table.prefix, runs);
}

/** The table of a name's longest prefix. `tables` are in byte order, from the empty prefix. */
export function tableOf(
  tables: readonly Table[],
  bytes: Uint8Array,
  offset = 0,
  length = bytes.length,
): Table {
  let at = tables.length - 1;
  while (at > 0 && !startsWithText(bytes, offset, length, (tables[at] as Table).prefix)) at -= 1;
  return tables[at] as Table;
}

export function ownershipOf(
  tables: readonly Table[],
  bytes: Uint8Array,
  offset = 0,
  length = bytes.length,
): LocalOwnership {
  const table = tableOf(tables, bytes, offset, length);
  return ownershipAt(table, findName(table, bytes, offset, length));
}

/** The tables that a name under `prefix` can belong to. */
export function tablesUnder(tables: readonly Table[], prefix: Uint8Array): Table[] {
  const own = tableOf(tables, prefix);
  return tables.filter(
    (table) => table === own || prefix.every((byte, at) => table.prefix.charCodeAt(at) === byte),
  );
}

/** What is true of some ownership records together. The times and the revision are the greatest. */
export interface Summary extends Omit<LocalOwnership, keyof Ownership> {
  /** The number of slots by owner. */
  readonly slots: ReadonlyMap<number, number>;
}

class Sum implements Summary {
  readonly slots = new Map<number, number>();
  detourUntil = 0;
  pausedUntil = 0;
  changedAt = 0;

  add(owner: number, count: number, times: Omit<Summary, 'slots'>): this {
    this.slots.set(owner, (this.slots.get(owner) ?? 0) + count);
    this.detourUntil = Math.max(this.detourUntil, times.detourUntil);
    this.pausedUntil = Math.max(this.pausedUntil, times.pausedUntil);
    this.changedAt = Math.max(this.changedAt, times.changedAt);
    return this;
  }
}

const SUMMARIES = new WeakMap<Float64Array, Summary>();

function summaryOfTable(table: Table): Summary {
  const known = SUMMARIES.get(table.cells);
  if (known !== undefined) return known;
  const sum = new Sum();
  for (const { start, end, ownership } of runsOf(table))
    sum.add(ownership.owner, end - start, ownership);
  SUMMARIES.set(table.cells, sum);
  return sum;
}

export function summaryOf(tables: readonly Table[]): Summary {
  const sum = new Sum();
  for (const part of tables.map(summaryOfTable)) {
    for (const [owner, count] of part.slots) sum.add(owner, count, part);
  }
  return sum;
}

/** Of the slots that a name under `prefix` can have. A whole tag leaves one in each table. */
export function summaryUnder(tables: readonly Table[], prefix: Uint8Array): Summary {
  const under = tablesUnder(tables, prefix);
  const hashSlot = hashSlotOfTag(prefix);
  if (hashSlot < 0) return summaryOf(under);
  const records = under.map((table) => ownershipAt(table, findRun(table, hashSlot)));
  return records.reduce((sum, ownership) => sum.add(ownership.owner, 1, ownership), new Sum());
}
