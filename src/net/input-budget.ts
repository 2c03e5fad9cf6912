/**
 * Bounds the time that one round of the event loop spends on pipelined requests. Node.js reads up
 * to 2 MiB from every ready socket before it runs a timer, and with TLS it sends a peer only one
 * write in a round. So a flood on a few connections could silence a leader for a second.
 *
 * Readers wait only while the budget is spent, and continue in the order in which they stopped.
 */
import { INPUT_EXEMPT_BYTES, INPUT_MS_PER_ROUND } from './limits.js';

export class InputBudget {
  /** Counts the rounds that had input. */
  round = 0;
  private spentMs = 0;
  private isRoundOpen = false;
  /** Oldest first. */
  private readonly waiting = new Set<() => void>();

  /** @param onWork see `PortPolicy.onSocketWork` */
  constructor(private readonly onWork: () => void) {}

  /** True if `bytes` must wait, on a connection whose input was last handled in `lastRound`. */
  mustWait(bytes: number, lastRound: number): boolean {
    return this.isSpent && (bytes > INPUT_EXEMPT_BYTES || lastRound === this.round);
  }

  private get isSpent(): boolean {
    return this.spentMs >= INPUT_MS_PER_ROUND;
  }

  /** Call after input was handled, so that the turn that it asked for precedes the next round. */
  charge(ms: number): void {
    this.spentMs += ms;
    if (this.isRoundOpen) return;
    this.isRoundOpen = true;
    setImmediate(this.endRound);
  }

  /** Only if `mustWait`. Calls `resume` in a later round. */
  wait(resume: () => void): void {
    this.waiting.add(resume);
    this.onWork();
  }

  private readonly endRound = (): void => {
    this.round += 1;
    this.spentMs = 0;
    this.isRoundOpen = false;
    this.resumeOldest();
  };

  private readonly resumeOldest = (): void => {
    if (this.waiting.size === 0 || this.isSpent) return;
    const resume = this.waiting.values().next().value as () => void;
    this.waiting.delete(resume);
    resume();
    // A resumed socket delivers its input in the next tick, and is charged before this runs.
    process.nextTick(this.resumeOldest);
  };
}
