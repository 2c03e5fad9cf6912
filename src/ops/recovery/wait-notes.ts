/** Tells the user what a command waits for, also where no terminal shows its progress. */
import { MS_PER_S } from '../../collections/units.js';

/** A shorter wait is not worth a line. */
const FIRST_NOTE_MS = 2_000;
const NOTE_INTERVAL_MS = 10_000;

export class WaitNotes {
  private dueMs: number;
  private readonly startedMs: number;

  constructor(
    private readonly onNote: (text: string) => void,
    private readonly nowMs: () => number = () => performance.now(),
  ) {
    this.startedMs = nowMs();
    this.dueMs = this.startedMs + FIRST_NOTE_MS;
  }

  /** Call after each attempt. It prints a note when one is due. */
  stillWaiting(what: string): void {
    const nowMs = this.nowMs();
    if (nowMs < this.dueMs) return;
    this.dueMs = nowMs + NOTE_INTERVAL_MS;
    this.onNote(`after ${Math.round((nowMs - this.startedMs) / MS_PER_S)} s, waiting for ${what}`);
  }
}
