/**
 * Slows the callers that fill a table of stored results, so that it keeps room for the others.
 *
 * Invariants:
 * - A quiet caller is never refused here.
 * - Nobody is refused before the table has been three quarters full.
 *
 * For example, the bound is 60,000 and the retention 60 s, which allows 1,000 a second. One caller
 * sends 2,000:
 * 1. After 22 s it has stored 45,000. From then on it gets 937 a second, less what the others take.
 * 2. After 36 s the table is nearly full, and nothing expires yet. It gets 25 a second.
 * 3. From 60 s on results expire, and it gets 937 again. It gets no further burst until a whole
 *    retention has passed without a refusal, so step 2 does not recur.
 */
import { US_PER_S } from '../../collections/units.js';
import { BusyCallers } from './busy-callers.js';

/** These are fractions of the bound. */
const COUNTED_FROM = 1 / 2;
const PACED_FROM = 3 / 4;
const TRICKLE_FROM = 31 / 32;
const STOPPED_FROM = 127 / 128;
/** These are fractions of the bound's rate. */
export const PACE = 15 / 16;
const TRICKLE = 1 / 40;
/** A bound that has grown by this factor was raised, which ends the pacing. */
const RAISED = 1.25;
const SLICES = 32;

export type CallerKey = number | string;

export interface ResultTable {
  /** This includes the results in flight. */
  readonly stored: number;
  readonly bound: number;
  readonly retentionUs: number;
}

export class ResultPace {
  private readonly callers = new BusyCallers<CallerKey>();
  /** The results that busy callers may store now. It holds one second of the rate, or one. */
  private balance = Number.POSITIVE_INFINITY;
  private filledUs = 0;
  /** The quiet callers' results in each slice of the last retention, the newest first. */
  private readonly quiet = new Array<number>(SLICES).fill(0);
  private quietSum = 0;
  private slicedUs = 0;
  private pacedUntilUs = 0;
  private pacedBound = 0;

  /** Counts a new result of the caller, and returns false if it must be refused. */
  tryAdmit(caller: CallerKey, table: ResultTable, nowUs: number): boolean {
    const { stored, bound, retentionUs } = table;
    const isPaced = nowUs < this.pacedUntilUs && bound < RAISED * this.pacedBound;
    if (!isPaced && stored < COUNTED_FROM * bound) return true;
    this.slice(nowUs, retentionUs / SLICES);
    const isBusy = this.callers.count(caller, nowUs, retentionUs / 2);
    if (!isBusy) {
      this.quiet[0] = (this.quiet[0] as number) + 1;
      this.quietSum += 1;
    }
    if (!isPaced && stored < PACED_FROM * bound) return true;
    const used = (stored + this.quietToCome) / bound;
    const isTrickle = used >= TRICKLE_FROM && stored >= PACED_FROM * bound;
    const rate = ((isTrickle ? TRICKLE : PACE) * bound * US_PER_S) / retentionUs;
    const filled = (rate * (nowUs - this.filledUs)) / US_PER_S;
    [this.balance, this.filledUs] = [Math.min(Math.max(1, rate), this.balance + filled), nowUs];
    if (isBusy && (this.balance < 1 || stored >= STOPPED_FROM * bound)) {
      [this.pacedUntilUs, this.pacedBound] = [nowUs + retentionUs, bound];
      return false;
    }
    if (isBusy || !isTrickle) this.balance = Math.max(0, this.balance - 1);
    return true;
  }

  /** The room that the quiet callers need beyond what they have, if they go on at their rate. */
  private get quietToCome(): number {
    const [newest = 0, first = 0, second = 0, third = 0, fourth = 0] = this.quiet;
    // The mean of four slices also counts a caller whose requests are more than a slice apart.
    const inSlice = Math.max(newest, (first + second + third + fourth) / 4);
    return Math.max(0, SLICES * inSlice - this.quietSum);
  }

  private slice(nowUs: number, sliceUs: number): void {
    const passed = Math.min(SLICES, Math.floor((nowUs - this.slicedUs) / sliceUs));
    for (let count = 0; count < passed; count += 1) {
      this.quietSum -= this.quiet.pop() as number;
      this.quiet.unshift(0);
      this.slicedUs = nowUs;
    }
  }
}
