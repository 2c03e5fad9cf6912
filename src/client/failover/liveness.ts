/**
 * The timeouts of a connection to the leader. With an older node, each of them closes it. Otherwise
 * only the longest does, and the others hurry the probe (late-answers.ts).
 */
import { CommandKind } from '../../schema/commands.js';
import {
  AFTER_IDLE_DEADLINE_SHARE,
  AFTER_IDLE_MS_MAX,
  LIVENESS_PING_MS,
  LIVENESS_SILENCE_MS,
  SUSPECT_MS_MIN,
  SUSPECT_ROUND_TRIPS,
} from '../bounds.js';
import { Call } from '../connection/call.js';
import type { Connection } from '../connection/connection.js';
import type { ClientContext } from '../context.js';
import { ignore } from '../mark-handled.js';
import type { Timer } from '../time/clock.js';
import type { LateAnswers } from './late-answers.js';

/** Monitors one connection from construction until stop(). */
export class LivenessMonitor {
  readonly #context: ClientContext;
  readonly #connection: Connection;
  #timer: Timer | undefined;
  #afterIdle: { readonly timer: Timer; readonly atMs: number } | undefined;
  #isSuspected = false;
  #isStopped = false;

  constructor(
    context: ClientContext,
    connection: Connection,
    private readonly late: LateAnswers | undefined,
  ) {
    this.#context = context;
    this.#connection = connection;
    connection.onIdleEnd = (leftMs) => this.#onIdleEnd(leftMs);
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.late?.stop();
    this.#timer?.cancel();
    this.#afterIdle?.timer.cancel();
    this.#connection.onIdleEnd = undefined;
  }

  /**
   * Pings now, and gives the connection up if it stays silent for `leastMs`. A slow link gets
   * longer, because a new connection would be as slow.
   */
  suspect(leastMs: number): void {
    if (this.#isSuspected) return;
    this.#isSuspected = true;
    this.#probe(leastMs, () => {
      this.#isSuspected = false;
    });
  }

  /** A NAT drops an idle connection without a word, so the call must leave time for a new one. */
  #onIdleEnd(leftMs: number): void {
    const shareMs = Math.max(leftMs * AFTER_IDLE_DEADLINE_SHARE, SUSPECT_MS_MIN);
    const waitMs = Math.min(shareMs, AFTER_IDLE_MS_MAX);
    const atMs = this.#context.clock.nowMs() + waitMs;
    if (this.#afterIdle !== undefined && this.#afterIdle.atMs <= atMs) return;
    this.#afterIdle?.timer.cancel();
    const timer = this.#context.after(waitMs, () => {
      this.#afterIdle = undefined;
      const { isAnswerDue } = this.#connection;
      if (isAnswerDue && this.#connection.silentMs() >= waitMs / 2) this.#probe(waitMs);
    });
    this.#afterIdle = { timer, atMs };
  }

  #probe(leastMs: number, onEnd?: () => void): void {
    const slowMs = Math.min(
      this.#connection.roundTripMs * SUSPECT_ROUND_TRIPS,
      LIVENESS_SILENCE_MS,
    );
    const silentMs = Math.max(leastMs, slowMs);
    void this.#ping(silentMs).then(() => {
      onEnd?.();
      if (this.#isStopped || this.#connection.silentMs() < silentMs) return;
      if (this.late === undefined) this.#giveUp();
      else this.late.hurry(silentMs);
    });
  }

  #schedule(): void {
    this.#timer = this.#context.after(LIVENESS_PING_MS, () => {
      const connection = this.#connection;
      const isWaiting = connection.unanswered > 0 || connection.isAnswerDue;
      const silentMs = isWaiting ? connection.silentMs() : 0;
      if (silentMs >= LIVENESS_SILENCE_MS) this.#giveUp();
      else if (silentMs >= LIVENESS_PING_MS) void this.#ping(LIVENESS_SILENCE_MS);
      if (!this.#isStopped) this.#schedule();
    });
  }

  /** Resolves when the ping is answered or has failed. */
  #ping(deadlineMs: number): Promise<unknown> {
    const spec = { operation: [CommandKind.Ping], deadlineMs, isLogged: false, isPinned: true };
    const ping = new Call(this.#context, spec);
    this.#connection.send(ping);
    return ping.result.catch(ignore);
  }

  #giveUp(): void {
    if (this.#isStopped) return;
    this.#context.counters.connectionsSilent += 1;
    this.#connection.close(`silent for ${Math.round(this.#connection.silentMs())} ms`);
  }
}
