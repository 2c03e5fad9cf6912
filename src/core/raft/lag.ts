/** Measures how many ticks one log index takes to reach another, for one entry at a time. */
export class Lag {
  /** The duration of the last complete measurement. */
  lastTicks = 0;
  /** The duration of the running measurement; 0 when there is none. */
  waitingTicks = 0;
  private awaitedIndex = 0;

  /** Call once a tick. `reached` follows `goal`. */
  track(reached: number, goal: number): void {
    if (reached < this.awaitedIndex) {
      this.waitingTicks += 1;
      return;
    }
    if (this.awaitedIndex !== 0) this.lastTicks = this.waitingTicks;
    this.awaitedIndex = reached < goal ? goal : 0;
    this.waitingTicks = 0;
  }

  reset(): void {
    this.lastTicks = 0;
    this.waitingTicks = 0;
    this.awaitedIndex = 0;
  }
}
