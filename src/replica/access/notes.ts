/**
 * Turns refused administrative attempts and privileged reads into entries of the log. Repeats are
 * merged, so that a caller can neither flood the log nor push out the notes about another.
 */
import { US_PER_MS } from '../../collections/units.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { NOTE_NAMES_MAX, NOTE_READ_MS, NOTE_REFUSAL_MS } from '../limits.js';

export interface Note {
  readonly caller: number;
  /** The name of the command or route. */
  readonly subject: string;
  /** An error code, or 0 for a read that was allowed. */
  readonly code: number;
  /** The lock or prefix; '' for none. */
  readonly name: string;
  readonly address: string;
}

interface Recent {
  readonly note: Note;
  readonly untilUs: number;
  repeats: number;
}

export class Notes {
  /** The recent notes are keyed by their caller, and then by the request. */
  private readonly recent = new Map<number, Map<string, Recent>>();

  constructor(
    private readonly nodeId: number,
    private readonly submit: (operation: PackValue[]) => void,
  ) {}

  add(given: Note, nowUs: number): void {
    const own = this.recent.get(given.caller) ?? new Map<string, Recent>();
    this.recent.set(given.caller, own);
    const keyOf = ({ subject, code, name, address }: Note): string =>
      `${subject} ${code} ${address} ${name}`;
    const isCrowded = own.size >= NOTE_NAMES_MAX && !own.has(keyOf(given));
    const note = isCrowded ? { ...given, name: '', address: '' } : given;
    const known = own.get(keyOf(note));
    if (known !== undefined) {
      known.repeats += 1;
      return;
    }
    const forMs = note.code === 0 ? NOTE_READ_MS : NOTE_REFUSAL_MS;
    own.set(keyOf(note), { note, untilUs: nowUs + forMs * US_PER_MS, repeats: 0 });
    this.send(note, note.code === 0 ? null : 1);
  }

  /** Reports the merged refusals whose interval is over. Repeated reads are not reported. */
  onTick(nowUs: number): void {
    for (const [caller, own] of this.recent) {
      for (const [key, { note, untilUs, repeats }] of own) {
        if (untilUs > nowUs) continue;
        own.delete(key);
        if (note.code !== 0 && repeats > 0) this.send(note, repeats);
      }
      if (own.size === 0) this.recent.delete(caller);
    }
  }

  private send({ name, address, ...rest }: Note, refusals: number | null): void {
    const fields = { ...rest, name: name || null, address: address || null, refusals };
    this.submit(operationOf(Commands.Note, { ...fields, nodeId: this.nodeId }));
  }
}
