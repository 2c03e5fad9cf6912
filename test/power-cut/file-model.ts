/** One file as a disk has it: the flushed bytes, and the changes that a power cut may undo. */

export const SECTOR_BYTES = 512;

/** Decides what survives a cut. Each call is about another unflushed change. */
export interface Survival {
  name(): boolean;
  size(): boolean;
  /** Returns the decision for each sector of one write. */
  write(): () => boolean;
}

interface Change {
  /** The new size, if there are no bytes. */
  readonly offset: number;
  readonly bytes: Buffer | null;
  isFlushed: boolean;
}

/** A sparse file: beyond `head` it has only zeros. */
export class Content {
  /** `head` is the start of this, and the rest is zeros. */
  private room: Buffer;

  constructor(
    public head: Buffer = Buffer.alloc(0),
    public size = 0,
  ) {
    this.room = head;
  }

  resize(size: number): void {
    this.head.subarray(size).fill(0);
    this.head = this.head.subarray(0, size);
    this.size = size;
  }

  write(offset: number, bytes: Buffer): void {
    const end = offset + bytes.length;
    if (end > this.room.length) this.room = Buffer.concat([this.head], 2 * end);
    if (end > this.head.length) this.head = this.room.subarray(0, end);
    bytes.copy(this.head, offset);
    this.size = Math.max(this.size, end);
  }

  apply({ offset, bytes }: Change): void {
    if (bytes === null) this.resize(offset);
    else this.write(offset, bytes);
  }
}

export class FileModel {
  /** True if it is written through a mapping, so that the trace lacks its bytes. */
  isMapped = false;
  private readonly flushed = new Content();
  private changes: Change[] = [];

  /** @param path its latest name, below the root */
  constructor(public path: string) {}

  write(offset: number, bytes: Buffer): void {
    this.changes.push({ offset, bytes, isFlushed: false });
  }

  resize(size: number): void {
    this.changes.push({ offset: size, bytes: null, isFlushed: false });
  }

  /** O_DSYNC flushes one write, and none that came before it. */
  flushLastWrite(): void {
    this.changes.at(-1)!.isFlushed = true;
    while (this.changes[0]?.isFlushed) this.flushed.apply(this.changes.shift()!);
  }

  flush(): void {
    for (const change of this.changes) this.flushed.apply(change);
    this.changes = [];
  }

  /** What a cut leaves. The result is valid until the next change. */
  cut(survival: Survival): Content {
    if (this.changes.length === 0) return this.flushed;
    const content = new Content(Buffer.from(this.flushed.head), this.flushed.size);
    for (const change of this.changes) {
      const { offset, bytes, isFlushed } = change;
      if (isFlushed || (bytes === null && survival.size())) content.apply(change);
      else if (bytes !== null) tear(content, offset, bytes, survival);
    }
    return content;
  }
}

/** A file may grow although the bytes that made it grow are lost. */
function tear(content: Content, offset: number, bytes: Buffer, survival: Survival): void {
  const end = offset + bytes.length;
  if (end > content.size && survival.size()) content.resize(end);
  const survives = survival.write();
  for (let from = offset; from < end; ) {
    const to = Math.min(end, from - (from % SECTOR_BYTES) + SECTOR_BYTES);
    if (survives()) content.write(from, bytes.subarray(from - offset, to - offset));
    from = to;
  }
}
