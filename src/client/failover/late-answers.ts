/**
 * Pings a leader whose answer is late, and runs one probe while the pings stay unanswered. Each
 * step counts from the one before, so a pause of this process is not taken for the leader's.
 */
import { LATE_MS, PROBE_AFTER_MS, PROBE_JITTER_MS, QUIET_MS } from '../bounds.js';
import type { Connection } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import { Alarm } from '../time/alarm.js';
import { LeaderProbe, type ProbeEnd } from './leader-probe.js';
import type { SearchTarget } from './node-search.js';

const NEVER = Number.POSITIVE_INFINITY;

export class LateAnswers {
  readonly #alarm: Alarm;
  /** The time that the leader has left before a probe; NEVER while no ping is unanswered. */
  #patienceMs = NEVER;
  #probe: LeaderProbe | undefined;
  #isStopped = false;

  /** Watches until stop(). Returns undefined for an older node, which reports no term. */
  static watch(
    context: ClientContext,
    target: SearchTarget,
    connection: Connection,
    end: ProbeEnd,
  ): LateAnswers | undefined {
    if (connection.node?.term === undefined) return undefined;
    return new LateAnswers(
      context,
      connection,
      () => new LeaderProbe(context, target, connection, end),
    );
  }

  private constructor(
    private readonly context: ClientContext,
    private readonly connection: Connection,
    private readonly startProbe: () => LeaderProbe,
  ) {
    this.#alarm = new Alarm(context.alarms, () => this.#wake());
    connection.onWritten = (nowMs) => this.#alarm.wakeWithin(LATE_MS, nowMs);
    this.#alarm.wakeWithin(LATE_MS);
  }

  /** A ping was unanswered for `silentMs`, and a lease or a deadline cannot wait much longer. */
  hurry(silentMs: number): void {
    this.connection.onHeard = () => this.#onHeard();
    this.#probe ??= this.startProbe();
    this.#probe.hurry(silentMs / 4);
  }

  stop(): void {
    this.#isStopped = true;
    this.#alarm.cancel();
    this.connection.onWritten = undefined;
    this.#onHeard();
  }

  #onHeard(): void {
    this.connection.onHeard = undefined;
    this.#patienceMs = NEVER;
    this.#probe?.stop();
    this.#probe = undefined;
  }

  #wake(): number {
    const { connection, context } = this;
    if (this.#isStopped || connection.isClosed) return NEVER;
    if (this.#patienceMs === NEVER) {
      const leftMs = this.#untilPingMs();
      if (leftMs > 0) return leftMs;
      const jitterMs = PROBE_JITTER_MS * context.clock.random();
      this.#patienceMs = PROBE_AFTER_MS + jitterMs + connection.slackMs;
      connection.onHeard = () => this.#onHeard();
    }
    // Further pings let TCP notice a lost packet before its timeout.
    connection.ping();
    if (this.#patienceMs <= 0) this.#probe ??= this.startProbe();
    const stepMs = this.#patienceMs > 0 ? Math.min(LATE_MS, this.#patienceMs) : LATE_MS;
    this.#patienceMs -= stepMs;
    return stepMs;
  }

  #untilPingMs(): number {
    const { connection } = this;
    if (connection.isWaiting) return connection.untilLateMs();
    return connection.unanswered > 0 ? QUIET_MS - connection.silentMs() : NEVER;
  }
}
