/**
 * Flushes the state digest over several turns. Under load, hashing all changed records at once
 * would stall the node for tenths of a second.
 */
import type { LockMachine } from '../../core/locks/lock-machine.js';
import { DIGEST_RECORDS_STEP, DIGEST_TURNS_MAX, DIGEST_US_MAX } from '../limits.js';
import type { ClockPort } from '../ports.js';

export class DigestWork {
  private turns = 0;
  private isShareDone = false;

  constructor(private readonly clock: ClockPort) {}

  /** A turn does one share, however many callers wait. */
  onTurn(): void {
    this.isShareDone = false;
  }

  /** Does a turn's share. True if little is left, or if the flush has taken too many turns. */
  tryFlush(machine: LockMachine): boolean {
    if (this.isShareDone) return false;
    this.turns += 1;
    const isOver = this.flushShare(machine) || this.turns >= DIGEST_TURNS_MAX;
    if (isOver) this.turns = 0;
    else this.isShareDone = true;
    return isOver;
  }

  /** The share grows, so that it overtakes the thousands of changes in an overloaded turn. */
  private flushShare(machine: LockMachine): boolean {
    const untilUs = this.clock.nowUs() + DIGEST_US_MAX;
    for (let step = 0; step < this.turns; step += 1) {
      if (machine.flushDigest(DIGEST_RECORDS_STEP)) return true;
      if (this.clock.nowUs() >= untilUs) break;
    }
    return false;
  }
}
