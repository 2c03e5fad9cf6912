/**
 * A timer for a node's answer, which does not blame the node for this process's own overload.
 *
 * A handshake needs several turns of the event loop. For example, when 1,000 clients of one process
 * connect with TLS, each turn takes a second. An ordinary timer would then give up each attempt, or
 * start a further one beside it, and the added handshakes would make the next turn longer still.
 */
import { BUSY_TURN_MS, BUSY_TURNS_MAX } from '../bounds.js';
import type { Clock, Timer } from './clock.js';

/** Long enough that Node reads its sockets before it runs the timer again. */
const NEXT_TURN_MS = 50;

/** Like `startTimer`, but while the timer comes late, it waits for some further turns. */
export function afterPatiently(clock: Clock, afterMs: number, onTime: () => void): Timer {
  let timer: Timer;
  const arm = (delayMs: number, turnsLeft: number): void => {
    const dueAtMs = clock.nowMs() + delayMs;
    timer = clock.startTimer(delayMs, () => {
      const isBusy = clock.nowMs() - dueAtMs >= BUSY_TURN_MS;
      if (isBusy && turnsLeft > 0) arm(NEXT_TURN_MS, turnsLeft - 1);
      else onTime();
    });
  };
  // A long timer can be on time at the end of a slow turn, so it ends with a short one.
  if (afterMs <= BUSY_TURN_MS) arm(afterMs, BUSY_TURNS_MAX);
  else timer = clock.startTimer(afterMs - NEXT_TURN_MS, () => arm(NEXT_TURN_MS, BUSY_TURNS_MAX));
  return { cancel: () => timer.cancel() };
}
