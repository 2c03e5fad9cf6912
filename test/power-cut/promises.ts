/** What the notes of a trace have promised so far, and so what a disk must hold after a cut. */
import type { KeyFiles, Note } from './trace.js';

export class Promises {
  keys: KeyFiles = {};
  /** Null until the node has opened its directory for the first time. */
  diskId: string | null = null;
  isBootstrapped = false;
  term = 0;
  /** The vote in `term`, 0 for none. */
  votedFor = 0;
  /** The log must reach this entry. A term of 0 is unknown. */
  stored = { index: 0, term: 0 };
  snapshotIndex = 0;
  /** A backup or restore has reported success. */
  isFinished = false;
  /** The greatest token that a client of this cluster, or of its ancestor, was given. */
  token = 0;
  /** The token of each lock that clients hold. */
  readonly held = new Map<string, number>();
  readonly released = new Set<string>();
  /** The checksum of every entry that was handed to the log, by `index/term`. */
  readonly checksums = new Map<string, number>();

  add(note: Note): void {
    switch (note.is) {
      case 'started':
        this.keys = note.keys;
        break;
      case 'opened':
        this.diskId ??= note.diskId;
        // A rotation is complete when the directory is open, and the old key may be destroyed.
        this.keys = { current: this.keys.current };
        break;
      case 'bootstrapped':
        this.isBootstrapped = true;
        break;
      case 'appending':
        for (const [index, term, crc] of note.entries) this.checksums.set(`${index}/${term}`, crc);
        break;
      case 'discarding':
        if (note.from <= this.stored.index) this.stored = { index: note.from - 1, term: 0 };
        break;
      case 'voted':
        if (note.term > this.term) [this.term, this.votedFor] = [note.term, 0];
        if (note.term === this.term) this.votedFor ||= note.votedFor;
        break;
      case 'stored':
        if (note.index >= this.stored.index) this.stored = { index: note.index, term: note.term };
        break;
      case 'snapshot':
        this.snapshotIndex = Math.max(this.snapshotIndex, note.index);
        break;
      default:
        this.addOfCaller(note);
    }
  }

  private addOfCaller(note: Note): void {
    if ('token' in note) this.token = Math.max(this.token, note.token);
    if (note.is === 'finished') this.isFinished = true;
    if (note.is === 'granted') this.held.set(note.name, note.token);
    if (note.is === 'releasing') this.held.delete(note.name);
    if (note.is === 'released') this.released.add(note.name);
  }
}
