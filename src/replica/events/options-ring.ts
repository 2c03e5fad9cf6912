/**
 * The options of the newest events, by ordinal. They are packed into pages, because a full ring of
 * objects makes each major garbage collection take tens of milliseconds. Ordinary events cost
 * nothing.
 */
import { OWNER_BYTES_MAX } from '../../limits.js';
import type { Values } from '../../schema/rows/define.js';
import type { EventOptions } from '../../schema/rows/lease-options.js';
import { DEFAULT_OPTIONS, EVENT_OPTIONS } from '../../schema/rows/lease-options.js';

const PAGE_ROWS = 1_024;
/** A row is: ordinal + 1 (0 if empty), the owner's length or ABSENT, then these options. */
const NUMBERS = EVENT_OPTIONS.entries.filter(({ key }) => key !== 'owner');
const FIELDS = 2 + NUMBERS.length;
const ABSENT = -1;

interface Page {
  readonly numbers: Float64Array;
  /** Allocated at the page's first owner. */
  owners: Uint8Array | null;
}

export class OptionsRing {
  private readonly pages = new Map<number, Page>();

  /** Options are kept until `capacity` more events have passed. */
  constructor(private readonly capacity: number) {}

  clear(): void {
    this.pages.clear();
  }

  set(ordinal: number, options: EventOptions): void {
    const page = this.pages.get(this.pageNumberOf(ordinal)) ?? this.addPage(ordinal);
    const { numbers } = page;
    const row = this.rowOf(ordinal);
    let at = row * FIELDS;
    numbers[at++] = ordinal + 1;
    numbers[at++] = options.owner?.length ?? ABSENT;
    for (const { key } of NUMBERS) numbers[at++] = Number((options as Values)[key] ?? ABSENT);
    if (options.owner === null) return;
    page.owners ??= new Uint8Array(PAGE_ROWS * OWNER_BYTES_MAX);
    page.owners.set(options.owner, row * OWNER_BYTES_MAX);
  }

  /** Null if the event of `ordinal` has no options. */
  get(ordinal: number): EventOptions | null {
    if (this.pages.size === 0) return null;
    const page = this.pages.get(this.pageNumberOf(ordinal));
    const row = this.rowOf(ordinal);
    const isKept = page?.numbers[row * FIELDS] === ordinal + 1;
    return isKept ? optionsIn(page, row) : null;
  }

  private addPage(ordinal: number): Page {
    const page = { numbers: new Float64Array(PAGE_ROWS * FIELDS), owners: null };
    this.pages.set(this.pageNumberOf(ordinal), page);
    return page;
  }

  private pageNumberOf(ordinal: number): number {
    return Math.floor((ordinal % this.capacity) / PAGE_ROWS);
  }

  private rowOf(ordinal: number): number {
    return (ordinal % this.capacity) % PAGE_ROWS;
  }
}

function optionsIn({ numbers, owners }: Page, row: number): EventOptions {
  const options: Record<string, unknown> = { ...DEFAULT_OPTIONS };
  let at = row * FIELDS + 1;
  const ownerLength = numbers[at++] as number;
  const ownerAt = row * OWNER_BYTES_MAX;
  if (ownerLength !== ABSENT) options['owner'] = owners?.slice(ownerAt, ownerAt + ownerLength);
  for (const { key, type } of NUMBERS) {
    const value = numbers[at++];
    if (value !== ABSENT) options[key] = type === 'bool' ? value === 1 : value;
  }
  return options as EventOptions;
}
