/**
 * A copy of a lock machine's memory, taken in one turn and written as a snapshot by a worker. It
 * copies by reflection, so a new column cannot be forgotten. The result is used only if its
 * restored rows have the live digest.
 */
import { DeadlineHeap } from '../collections/deadline-heap.js';
import { HashIndex } from '../collections/hash-index.js';
import { usedLength } from '../collections/slot-allocator.js';
import { Viewer } from '../collections/viewer.js';
import { EventBatch } from '../core/locks/event.js';
import { CompletionBatch } from '../core/locks/grants/completion.js';
import { LockMachine } from '../core/locks/lock-machine.js';
import { DigestColumn } from '../core/locks/tables/digest-column.js';
import { Table } from '../core/locks/tables/table.js';
import { defaultSettings } from '../schema/settings.js';
import { STATE_IMAGE_BYTES_MAX, STATE_IMAGE_PREPARE_BYTES } from './limits.js';

/** A machine's fields without their classes: what postMessage can carry. */
export type StateImage = Record<string, unknown>;

/** The only thing that an image can do. */
export type StillMachine = Pick<LockMachine, 'writeSnapshot'>;

/** Derived structures, which a restore rebuilds. */
const DERIVED = [
  HashIndex,
  DigestColumn,
  DeadlineHeap,
  EventBatch,
  CompletionBatch,
  Viewer,
  DataView,
  Map,
  Set,
];
const COLUMNS = [Uint8Array, Int32Array, Uint32Array, Float64Array] as const;
type Column = InstanceType<(typeof COLUMNS)[number]>;
type ColumnKind = new (memory: SharedArrayBuffer, offset: number, length: number) => unknown;
const ALIGNMENT = 8;

/** Lays a machine out in shared memory; no byte is copied until all is known to fit. */
class Layout {
  /** Where each range of the machine goes. */
  readonly copies: { readonly source: Uint8Array; readonly offset: number }[] = [];
  bytes = 0;
  private readonly images = new Map<object, StateImage>();

  constructor(readonly memory: SharedArrayBuffer) {}

  get isFitting(): boolean {
    return this.bytes <= this.memory.byteLength;
  }

  /** `rows`: slots ever used of the table that `value` belongs to. */
  imageOf(value: unknown, rows: number): unknown {
    if (typeof value === 'function') return null;
    if (typeof value !== 'object' || value === null) return value;
    if (!this.isFitting || DERIVED.some((kind) => value instanceof kind)) return null;
    if (Array.isArray(value)) return value.map((each) => this.imageOf(each, rows));
    const column = COLUMNS.find((kind) => value instanceof kind);
    if (column !== undefined) return this.addCopy(value as Column, column, rows);
    const known = this.images.get(value);
    if (known !== undefined) return known;
    const image: StateImage = {};
    this.images.set(value, image);
    const ownRows = value instanceof Table ? value.slots.highest + 1 : rows;
    const skipped = value instanceof Table ? value.columnsNotInSnapshot() : [];
    for (const [name, field] of Object.entries(value)) {
      image[name] = skipped.includes(field) ? null : this.imageOf(field, ownRows);
    }
    return image;
  }

  private addCopy(column: Column, Kind: ColumnKind, rows: number): unknown {
    const length = usedLength(column.length, rows);
    const { buffer, byteOffset, BYTES_PER_ELEMENT } = column;
    const source = new Uint8Array(buffer, byteOffset, length * BYTES_PER_ELEMENT);
    let copy = this.copies.at(-1);
    // Two views of the same rows are one copy.
    if (copy === undefined || !isSameRange(copy.source, source)) {
      copy = { source, offset: this.bytes };
      this.copies.push(copy);
      this.bytes += Math.ceil(source.length / ALIGNMENT) * ALIGNMENT;
    }
    return this.isFitting ? new Kind(this.memory, copy.offset, length) : null;
  }
}

function isSameRange(left: Uint8Array, right: Uint8Array): boolean {
  const hasSameOffset = left.buffer === right.buffer && left.byteOffset === right.byteOffset;
  return hasSameOffset && left.length === right.length;
}

/**
 * Memory for one image at a time. Shared, since a buffer that is transferred makes V8 check every
 * access to every typed array of the thread from then on.
 */
export class ImageMemory {
  private memory: SharedArrayBuffer | null = null;
  /** The memory before this offset has been written. No image reaches beyond it. */
  private residentBytes = 0;
  private plannedBytes = 0;

  constructor(private readonly bytesMax = STATE_IMAGE_BYTES_MAX) {}

  /** Notes how much memory an image of the machine needs. False if there would be no image. */
  plan(machine: LockMachine): boolean {
    this.plannedBytes = this.layOut(machine)?.layout.bytes ?? 0;
    return this.plannedBytes > 0;
  }

  /**
   * Writes to a little more of the planned memory, because the first write to a page takes several
   * times as long as the copy. Returns the number of bytes.
   */
  prepare(): number {
    const bytes = Math.min(this.plannedBytes - this.residentBytes, STATE_IMAGE_PREPARE_BYTES);
    if (bytes <= 0 || this.memory === null) return 0;
    new Uint8Array(this.memory, this.residentBytes, bytes).fill(0);
    this.residentBytes += bytes;
    return bytes;
  }

  /**
   * The machine as it is now, valid until the next call. Null when it is too large, and in a grace
   * period, whose heap of reserved locks the snapshot needs.
   */
  tryTake(machine: LockMachine): StateImage | null {
    const laidOut = this.layOut(machine);
    if (laidOut === null) return null;
    const { layout, image } = laidOut;
    const target = new Uint8Array(layout.memory);
    for (const { source, offset } of layout.copies) target.set(source, offset);
    this.residentBytes = Math.max(this.residentBytes, layout.bytes);
    return image;
  }

  private layOut(machine: LockMachine): { layout: Layout; image: StateImage } | null {
    if (machine.grantsFrom > 0) return null;
    this.memory ??= new SharedArrayBuffer(this.bytesMax);
    const layout = new Layout(this.memory);
    const image = layout.imageOf(machine, Number.POSITIVE_INFINITY) as StateImage;
    return layout.isFitting ? { layout, image } : null;
  }
}

/** Restores the image's prototypes from the corresponding objects of an empty machine. */
export function openImage(image: StateImage): StillMachine {
  revive(image, new LockMachine(defaultSettings(), new Uint32Array(4)));
  return image as StillMachine;
}

function revive(image: unknown, model: unknown): void {
  if (!(image instanceof Object && model instanceof Object)) return;
  if (Object.getPrototypeOf(image) !== Object.prototype) return;
  Object.setPrototypeOf(image, Object.getPrototypeOf(model));
  for (const [name, field] of Object.entries(image)) revive(field, Reflect.get(model, name));
}
