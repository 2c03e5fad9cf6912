/** Decides how long each load of a round runs unrecorded, and lists those times for the report. */

const MS_PER_S = 1_000;

export interface WarmUpStep {
  readonly load: string;
  readonly seconds: number;
}

export class WarmUps {
  /** In the order in which they ran. */
  readonly steps: WarmUpStep[] = [];

  /** @param givenS the value of --warm-up, or null to leave every warm-up as it is */
  constructor(private readonly givenS: number | null) {}

  /** Returns the ms to wait. The given time is that of new nodes, and limits all others. */
  begin(load: string, usualMs: number, hasNewNodes = false): number {
    const givenMs = this.givenS === null ? usualMs : this.givenS * MS_PER_S;
    const ms = hasNewNodes ? givenMs : Math.min(usualMs, givenMs);
    this.steps.push({ load, seconds: ms / MS_PER_S });
    return ms;
  }
}
