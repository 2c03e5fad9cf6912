/**
 * Replays a trace, and builds the directory trees that a power cut could leave at its position.
 *
 * A change of a name is durable only when its directory was flushed; flushing the file does not
 * help. A rename is atomic, and changes of the same name keep their order. All else is independent.
 */
import path from 'node:path';
import { type Content, FileModel, type Survival } from './file-model.js';
import { Kind, type TraceRecord } from './trace.js';

class DirectoryModel {
  /** What a running process sees. */
  readonly live = new Map<string, Inode>();
  readonly flushed = new Map<string, Inode>();

  constructor(public path: string) {}
}

type Inode = FileModel | DirectoryModel;

interface Slot {
  readonly directory: DirectoryModel;
  readonly name: string;
}

/** The names that one call sets, or with null removes. */
type NameChange = readonly (Slot & { readonly inode: Inode | null })[];

/** Paths below a disk, parents first. A directory is null; hard links share their object. */
export type Tree = Map<string, { readonly content: Content; readonly isMapped: boolean } | null>;

/** LMDB's table of readers, which it resets when no other process has it open. */
const MAPPED_FILE = 'lock.mdb';

function overlaps(change: NameChange, others: readonly NameChange[]): boolean {
  return others.some((other) =>
    other.some((a) => change.some((b) => a.directory === b.directory && a.name === b.name)),
  );
}

function setName(names: Map<string, Inode>, name: string, inode: Inode | null): void {
  if (inode === null) names.delete(name);
  else names.set(name, inode);
}

export class DiskModel {
  private readonly root = new DirectoryModel('');
  private readonly inodes = new Map<number, Inode>();
  private unflushed: NameChange[] = [];

  /** Returns the path that the record is about; '' for a note. Throws if a call was missed. */
  apply(record: TraceRecord): string {
    const { kind, note, payload, offset } = record;
    if (note?.is === 'present') {
      this.create(note.path, note.inode, new DirectoryModel(note.path));
      this.flushNames(this.slotOf(note.path).directory);
    }
    if (note !== null) return '';
    if (kind <= Kind.Remove) return this.changeName(record);
    const inode = this.inodes.get(record.inode);
    if (inode === undefined) throw new Error(`the trace lacks the creation of ${record.inode}`);
    if (inode instanceof DirectoryModel) this.flushNames(inode);
    else if (kind === Kind.Write) inode.write(offset, payload);
    else if (kind === Kind.WriteFlushed) inode.flushLastWrite();
    else if (kind === Kind.Resize) inode.resize(offset);
    else if (kind === Kind.Flush) inode.flush();
    else if (path.basename(inode.path) === MAPPED_FILE) inode.isMapped = true;
    else throw new Error(`${inode.path} is written through a mapping, which cannot be recorded`);
    return inode.path;
  }

  /** Makes everything so far durable. */
  flushAll(): void {
    for (const inode of [this.root, ...this.inodes.values()]) {
      if (inode instanceof DirectoryModel) this.flushNames(inode);
      else inode.flush();
    }
  }

  /** What a cut leaves of one disk. The result is valid until the next record. */
  cut(disk: string, survival: Survival): Tree {
    const changed = new Map<DirectoryModel, Map<string, Inode>>();
    const lost: NameChange[] = [];
    for (const change of this.unflushed) {
      if (overlaps(change, lost) || !survival.name()) {
        lost.push(change);
        continue;
      }
      for (const { directory, name, inode } of change) {
        if (!changed.has(directory)) changed.set(directory, new Map(directory.flushed));
        setName(changed.get(directory)!, name, inode);
      }
    }
    const tree: Tree = new Map();
    const files = new Map<FileModel, ReturnType<Tree['get']>>();
    const walk = (directory: DirectoryModel, prefix: string): void => {
      for (const [name, inode] of changed.get(directory) ?? directory.flushed) {
        if (inode instanceof DirectoryModel) {
          tree.set(prefix + name, null);
          walk(inode, `${prefix}${name}/`);
          continue;
        }
        const file = files.get(inode) ?? { content: inode.cut(survival), isMapped: inode.isMapped };
        files.set(inode, file);
        tree.set(prefix + name, file);
      }
    };
    walk(this.find(disk) as DirectoryModel, '');
    return tree;
  }

  private changeName({ kind, inode: number, payload }: TraceRecord): string {
    const [to = '', from = ''] = payload.toString().split('\0');
    if (kind === Kind.Create) this.create(to, number, new FileModel(to));
    else if (kind === Kind.Mkdir) this.create(to, number, new DirectoryModel(to));
    else if (kind === Kind.Remove) this.change([{ ...this.slotOf(to), inode: null }]);
    else if (kind === Kind.Link) this.change([{ ...this.slotOf(to), inode: this.find(from) }]);
    else {
      const inode = this.find(from);
      this.change([
        { ...this.slotOf(from), inode: null },
        { ...this.slotOf(to), inode },
      ]);
      relabel(inode, to);
    }
    return to;
  }

  private create(location: string, number: number, inode: Inode): void {
    this.inodes.set(number, inode);
    this.change([{ ...this.slotOf(location), inode }]);
  }

  private change(change: NameChange): void {
    for (const { directory, name, inode } of change) setName(directory.live, name, inode);
    this.unflushed.push(change);
  }

  /** Also flushes the earlier changes that those of `flushed` depend on. */
  private flushNames(flushed: DirectoryModel): void {
    const due: NameChange[] = [];
    for (const change of [...this.unflushed].reverse()) {
      const isInside = change.some(({ directory }) => directory === flushed);
      if (isInside || overlaps(change, due)) due.unshift(change);
    }
    for (const { directory, name, inode } of due.flat()) setName(directory.flushed, name, inode);
    this.unflushed = this.unflushed.filter((change) => !due.includes(change));
  }

  private slotOf(location: string): Slot {
    const parent = path.dirname(location);
    const directory = parent === '.' ? this.root : this.find(parent);
    if (directory instanceof FileModel) throw new Error(`the trace has ${parent} as a file`);
    return { directory, name: path.basename(location) };
  }

  private find(location: string): Inode {
    const { directory, name } = this.slotOf(location);
    const inode = directory.live.get(name);
    if (inode === undefined) throw new Error(`the trace lacks the creation of "${location}"`);
    return inode;
  }
}

function relabel(inode: Inode, location: string): void {
  inode.path = location;
  if (inode instanceof FileModel) return;
  for (const [name, child] of inode.live) relabel(child, `${location}/${name}`);
}
