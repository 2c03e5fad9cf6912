/**
 * The options of the newest events, by revision. They are packed into pages, because a full ring of
 * objects makes each major garbage collection take tens of milliseconds. Ordinary events cost
 * nothing.
 */
import { OWNER_BYTES_MAX } from '../../limits.js';
import type { Values } from '../../schema/rows/define.js';
import type { EventOptions } from '../../schema/rows/lease-options.js';
import { DEFAULT_OPTIONS, EVENT_OPTIONS } from '../../schema/rows/lease-options.js';

const PAGE_ROWS = 1_024;
/** A row has its revision, the length of its owner, and these. Each but the first may be ABSENT. */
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

  /** Options are kept until `capacity` more revisions have passed. */
  constructor(private readonly capacity: number) {}

  clear(): void {
    this.pages.clear();
  }

  set(revision: number, options: EventOptions): void {
    const page = this.pages.get(this.pageNumberOf(revision)) ?? this.addPage(revision);
    const { numbers } = page;
    const row = this.rowOf(revision);
    let at = row * FIELDS;
    numbers[at++] = revision;
    numbers[at++] = options.owner?.length ?? ABSENT;
    for (const { key } of NUMBERS) numbers[at++] = Number((options as Values)[key] ?? ABSENT);
    if (options.owner === null) return;
    page.owners ??= new Uint8Array(PAGE_ROWS * OWNER_BYTES_MAX);
    page.owners.set(options.owner, row * OWNER_BYTES_MAX);
  }

  /** Null if the event of `revision` has no options. */
  get(revision: number): EventOptions | null {
    if (this.pages.size === 0) return null;
    const page = this.pages.get(this.pageNumberOf(revision));
    const row = this.rowOf(revision);
    const isKept = page?.numbers[row * FIELDS] === revision;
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
