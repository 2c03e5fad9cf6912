/**
 * The options of the newest events, by revision. They are packed into pages, because a full ring of
 * objects makes each major garbage collection take tens of milliseconds. Ordinary events cost
 * nothing.
 */
import { OWNER_BYTES_MAX } from '../../limits.js';
import type { EventOptions } from '../../schema/primitives.js';

const PAGE_ROWS = 1_024;
/** The numbers of a row. The last three are ABSENT where the options have no such field. */
const Field = {
  Revision: 0,
  Mode: 1,
  Permits: 2,
  Capacity: 3,
  SetSize: 4,
  LockDelayMs: 5,
  HoldMsMax: 6,
  HoldMsMin: 7,
  AsksYield: 8,
  IsBestEffort: 9,
  OwnerLength: 10,
  PreviousToken: 11,
  UnavailableUntil: 12,
} as const;
const FIELDS = Object.keys(Field).length;
const ABSENT = -1;

interface Page {
  readonly numbers: Float64Array;
  /** Allocated at the page's first owner. */
  owners: Uint8Array | null;
}

export class OptionsRing {
  private readonly pages = new Map<number, Page>();

  /** Options are kept until `capacity` more revisions have passed. */
  constructor(private readonly capacity: number) {}

  clear(): void {
    this.pages.clear();
  }

  set(revision: number, options: EventOptions): void {
    const page = this.pages.get(this.pageNumberOf(revision)) ?? this.addPage(revision);
    const { numbers } = page;
    const row = this.rowOf(revision);
    const at = row * FIELDS;
    numbers[at + Field.Revision] = revision;
    numbers[at + Field.Mode] = options.mode;
    numbers[at + Field.Permits] = options.permits;
    numbers[at + Field.Capacity] = options.capacity;
    numbers[at + Field.SetSize] = options.setSize;
    numbers[at + Field.LockDelayMs] = options.lockDelayMs;
    numbers[at + Field.HoldMsMax] = options.holdMsMax;
    numbers[at + Field.HoldMsMin] = options.holdMsMin;
    numbers[at + Field.AsksYield] = Number(options.asksYield);
    numbers[at + Field.IsBestEffort] = Number(options.isBestEffort);
    numbers[at + Field.OwnerLength] = options.owner?.length ?? ABSENT;
    numbers[at + Field.PreviousToken] = options.previousToken ?? ABSENT;
    numbers[at + Field.UnavailableUntil] = options.unavailableUntil ?? ABSENT;
    if (options.owner === null) return;
    page.owners ??= new Uint8Array(PAGE_ROWS * OWNER_BYTES_MAX);
    page.owners.set(options.owner, row * OWNER_BYTES_MAX);
  }

  /** Null if the event of `revision` has no options. */
  get(revision: number): EventOptions | null {
    if (this.pages.size === 0) return null;
    const page = this.pages.get(this.pageNumberOf(revision));
    const row = this.rowOf(revision);
    const isKept = page?.numbers[row * FIELDS + Field.Revision] === revision;
    return isKept ? optionsIn(page, row) : null;
  }

  private addPage(revision: number): Page {
    const page = { numbers: new Float64Array(PAGE_ROWS * FIELDS), owners: null };
    this.pages.set(this.pageNumberOf(revision), page);
    return page;
  }

  private pageNumberOf(revision: number): number {
    return Math.floor((revision % this.capacity) / PAGE_ROWS);
  }

  private rowOf(revision: number): number {
    return (revision % this.capacity) % PAGE_ROWS;
  }
}

function optionsIn({ numbers, owners }: Page, row: number): EventOptions {
  const read = (field: number): number => numbers[row * FIELDS + field] as number;
  const ownerAt = row * OWNER_BYTES_MAX;
  const ownerLength = read(Field.OwnerLength);
  const previousToken = read(Field.PreviousToken);
  const unavailableUntil = read(Field.UnavailableUntil);
  return {
    mode: read(Field.Mode),
    permits: read(Field.Permits),
    capacity: read(Field.Capacity),
    setSize: read(Field.SetSize),
    owner: ownerLength === ABSENT ? null : (owners?.slice(ownerAt, ownerAt + ownerLength) ?? null),
    lockDelayMs: read(Field.LockDelayMs),
    holdMsMax: read(Field.HoldMsMax),
    holdMsMin: read(Field.HoldMsMin),
    asksYield: read(Field.AsksYield) === 1,
    isBestEffort: read(Field.IsBestEffort) === 1,
    ...(previousToken !== ABSENT && { previousToken }),
    ...(unavailableUntil !== ABSENT && { unavailableUntil }),
  };
}
