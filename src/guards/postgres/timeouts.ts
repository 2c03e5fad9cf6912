/** The limits on how long a guarded transaction may block others, and may wait for them. */
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { checkObject, checkTimeout, TIMEOUT_MS_MAX } from '../arguments.js';
import { explainSetupError } from './schema.js';
import { hasState } from './wrapped-errors.js';

export interface PostgresTimeouts {
  /**
   * How long a process that is paused inside its transaction may block the next holder, ms.
   * PostgreSQL then closes its connection and rolls it back. Default: 10,000, or the connection's
   * own `idle_in_transaction_session_timeout` if that is shorter.
   */
  readonly stallMsMax?: number;
  /** How long to wait for a mark that another transaction holds, ms. Default: 2 × `stallMsMax`. */
  readonly waitMsMax?: number;
}

const STALL_MS_DEFAULT = 10_000;
/** The lock wait must outlast a stall, or the next holder gives up just before its turn. */
const WAIT_STALLS = 2;
/** How much longer than the lock wait the server may take to answer a statement of the guard. */
const ANSWER_MARGIN_MS = 10_000;
const LOCK_TIMEOUT_STATE = '55P03';

/**
 * Sets both limits until the transaction ends, and gives the caller's `former` lock_timeout. A $1
 * of 0 stands for the default. OFFSET 0 makes PostgreSQL read the settings before it sets them.
 */
export const BOUND = `SELECT former, set_config('idle_in_transaction_session_timeout',
    coalesce(nullif($1::text, '0'),
      CASE WHEN idle::interval BETWEEN '1 ms' AND '${STALL_MS_DEFAULT} ms'
      THEN idle ELSE '${STALL_MS_DEFAULT}' END), true),
  set_config('lock_timeout', $2, true)
  FROM (SELECT current_setting('lock_timeout') AS former,
    current_setting('idle_in_transaction_session_timeout') AS idle OFFSET 0) AS own`;

export class Timeouts {
  /** How long the guard waits for a connection, or for the answer to one of its statements. */
  readonly answerMsMax: number;
  /** 0 for the default. */
  readonly #stallMsMax: number;
  readonly #waitMsMax: number;

  /** Throws BAD_REQUEST. */
  constructor(options: PostgresTimeouts) {
    checkObject('options', options);
    const stallMs = checkTimeout('stallMsMax', options.stallMsMax ?? STALL_MS_DEFAULT);
    this.#stallMsMax = typeof options.stallMsMax === 'number' ? stallMs : 0;
    const waitMs = Math.min(WAIT_STALLS * stallMs, TIMEOUT_MS_MAX);
    this.#waitMsMax = checkTimeout('waitMsMax', options.waitMsMax ?? waitMs);
    this.answerMsMax = Math.min(this.#waitMsMax + ANSWER_MARGIN_MS, TIMEOUT_MS_MAX);
  }

  /** The parameters of BOUND. */
  get values(): string[] {
    return [String(this.#stallMsMax), String(this.#waitMsMax)];
  }

  /** What to throw for an error of one of the guard's own statements, which use `subject`. */
  explain(error: unknown, subject: string): unknown {
    if (!hasState(error, LOCK_TIMEOUT_STATE)) return explainSetupError(error);
    const message =
      `another transaction kept ${subject} locked for ${this.#waitMsMax} ms, and nothing was ` +
      'changed; try again, or end that transaction with pg_terminate_backend';
    return new HoldfastError(ErrorCode.Overloaded, { message, outcome: 'none', cause: error });
  }
}
