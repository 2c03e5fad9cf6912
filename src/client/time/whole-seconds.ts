/**
 * Measures suspends when the uptime counts whole seconds, as in Bun and Deno on Linux.
 *
 * The uptime's lead over the monotonic clock then swings by a second without any suspend, so it
 * only bounds the length of one. The wall clock, which a suspend also moves, supplies the length
 * within those bounds. If it does not, and the uptime proves a suspend, the upper bound counts.
 */

const STEP_MS = 1_000;
/** A smaller movement of one clock against another is rounding. */
const NOISE_MS = 2;

/** The uptime and the wall clock, read between two readings of the monotonic clock. */
export interface Reading {
  readonly beforeMs: number;
  readonly uptimeMs: number;
  readonly wallMs: number;
  readonly afterMs: number;
}

export class WholeSeconds {
  #leadMs: number;
  /** The smallest lead of the uptime since the last suspend. */
  #lowestMs: number;
  #wallLeadMs: number;

  constructor({ beforeMs, uptimeMs, wallMs }: Reading) {
    this.#leadMs = uptimeMs - beforeMs;
    this.#lowestMs = this.#leadMs;
    this.#wallLeadMs = wallMs - beforeMs;
  }

  /** The lead of the uptime at the first reading, plus all suspends since. */
  leadMs({ beforeMs, uptimeMs, wallMs, afterMs }: Reading): number {
    // Each difference takes the end of the reading with which a stall in it proves no suspend.
    const leastMs = uptimeMs - afterMs - this.#lowestMs - STEP_MS;
    const mostMs = uptimeMs - beforeMs - this.#lowestMs + STEP_MS;
    const byWallMs = wallMs - afterMs - this.#wallLeadMs;
    const isWallRight = byWallMs >= leastMs - NOISE_MS && byWallMs <= mostMs + NOISE_MS;
    const byUptimeMs = leastMs > NOISE_MS ? mostMs : 0;
    const suspendedMs = isWallRight && byWallMs > NOISE_MS ? byWallMs : byUptimeMs;
    if (suspendedMs > NOISE_MS) {
      this.#leadMs += suspendedMs + (afterMs - beforeMs);
      this.#lowestMs = Number.POSITIVE_INFINITY;
    }
    this.#lowestMs = Math.min(this.#lowestMs, uptimeMs - beforeMs);
    this.#wallLeadMs = wallMs - beforeMs;
    return this.#leadMs;
  }
}
