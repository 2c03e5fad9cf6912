/** Takes a session's next sequence, waiting in arrival order while its window is full. */

import { AsyncResource } from 'node:async_hooks';
import type { Link } from '../../collections/linked-list.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import type { AcquirePlan } from '../options.js';
import type { Resolver } from '../results.js';
import type { ShardServices } from '../shard-services.js';
import { Alarm } from '../time/alarm.js';
import type { TimeLeft } from '../time/time-left.js';
import type { SessionCore, WindowWaiter } from './session-core.js';

/**
 * Resolves `result` in the caller's async context as soon as the sequence is taken, so that
 * requests are sent in the order of their sequences. Rejects CANCELLED when the plan's signal
 * fires, LIMIT if the window stays full for `timeLeft`, and SESSION_EXPIRED; all without effect.
 */
export function takeSequence(
  shard: ShardServices,
  plan: AcquirePlan,
  sessionCore: SessionCore,
  timeLeft: TimeLeft,
  result: Resolver<number>,
): void {
  // Whoever chose the shared session has just compared it with the clock.
  const isLive = sessionCore.isImplicit ? !sessionCore.hold.hasEnded : sessionCore.isLive;
  if (!isLive) result.reject(sessionOver());
  else if (sessionCore.sequences.hasCapacity) result.resolve(sessionCore.sequences.take());
  else new SequenceWait(shard, plan, sessionCore, timeLeft, result);
}

function sessionOver(): HoldfastError {
  const message = 'the session of this acquire is over';
  return new HoldfastError(ErrorCode.SessionExpired, { message, outcome: 'none' });
}

class SequenceWait implements WindowWaiter {
  readonly #result: Resolver<number>;
  readonly #scope = new AsyncResource('holdfast');
  readonly #sessionCore: SessionCore;
  readonly #alarm: Alarm;
  readonly #link: Link<WindowWaiter>;
  readonly #stopWatching: () => void;
  #isDone = false;

  constructor(
    shard: ShardServices,
    plan: AcquirePlan,
    sessionCore: SessionCore,
    timeLeft: TimeLeft,
    result: Resolver<number>,
  ) {
    this.#result = result;
    this.#sessionCore = sessionCore;
    const { clock, alarms, aborts } = shard.context;
    const onAbort = (): void => this.#fail(ErrorCode.Cancelled, 'cancelled by its signal');
    this.#stopWatching = aborts.watch(plan.signal, onAbort);
    const waitMs = timeLeft.ms;
    const nowMs = clock.nowMs();
    this.#alarm = new Alarm(alarms, () => this.#wake(nowMs + waitMs - clock.nowMs()));
    this.#alarm.wakeWithin(waitMs, nowMs);
    this.#link = sessionCore.awaitCapacity(this);
  }

  onCapacity(): void {
    this.#stop();
    const sequence = this.#sessionCore.sequences.take();
    this.#scope.runInAsyncScope(() => this.#result.resolve(sequence));
  }

  onLost(): void {
    if (this.#stop()) this.#result.reject(sessionOver());
  }

  #wake(leftMs: number): number {
    if (leftMs > 0) return leftMs;
    this.#fail(ErrorCode.Limit, 'the window of the session stayed full until the deadline');
    return Number.POSITIVE_INFINITY;
  }

  #fail(number: number, message: string): void {
    if (this.#stop()) this.#result.reject(new HoldfastError(number, { message, outcome: 'none' }));
  }

  /** Returns false if the wait had ended before. */
  #stop(): boolean {
    if (this.#isDone) return false;
    this.#isDone = true;
    this.#alarm.cancel();
    this.#link.remove();
    this.#stopWatching();
    return true;
  }
}
