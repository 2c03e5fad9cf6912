/**
 * Sends the changes of the configuration to a cluster in the order of their calls. A grant first
 * needs a probe (expiring-change.ts), so a revocation that was called after it would overtake it.
 */
import type { ClientContext } from '../context.js';
import { ErrorCode } from '../errors.js';
import type { TimeLeft } from '../time/time-left.js';
import { withinDeadline } from '../time/within-deadline.js';

/** A revocation must get through even while the grants before it are refused and retried. */
const WAIT_MS_MAX = 1_000;

export interface Place {
  /** Resolves when the earlier changes are sent, or have taken too long. Null if there are none. */
  readonly earlier: Promise<void> | null;
  /** Call it when the change is sent, or will not be. */
  leave(): void;
}

export class ChangeOrder {
  readonly #context: ClientContext;
  #last: Promise<void> | null = null;

  constructor(context: ClientContext) {
    this.#context = context;
  }

  enter(timeLeft: TimeLeft): Place {
    const patience = {
      what: 'an earlier change',
      deadlineMs: Math.min(WAIT_MS_MAX, timeLeft.ms / 2),
      signal: undefined,
      codeAtDeadline: (): number => ErrorCode.DeadlinePassed,
    };
    const earlier =
      this.#last && withinDeadline(this.#context, this.#last, patience).catch(() => undefined);
    let onSent = (): void => undefined;
    const sent = new Promise<void>((resolve) => {
      onSent = resolve;
    });
    this.#last = sent;
    const leave = (): void => {
      if (this.#last === sent) this.#last = null;
      onSent();
    };
    return { earlier, leave };
  }
}
