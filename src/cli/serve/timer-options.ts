import { ELECTION_TICKS_MIN, HEARTBEAT_TICKS, TICK_MS } from '../../limits.js';
import { parseWhole } from '../../ops/terminal/flag-values.js';
import type { OptionErrors } from '../../ops/terminal/option-error.js';
import type { ServeOptions } from '../../server/serve-options.js';

export interface TimerFlags {
  readonly heartbeatMs?: string | undefined;
  readonly electionTimeoutMs?: string | undefined;
}

/** Reports of free space and readiness lapse after a second without a heartbeat. */
const HEARTBEAT_MS_GREATEST = 500;
const ELECTION_TIMEOUT_MS_GREATEST = 60_000;
/** An election timeout lasts at least this many heartbeats, so that a few may be lost. */
const HEARTBEATS_PER_TIMEOUT_LEAST = 5;
const ELECTION_TIMEOUT_MS_LEAST = HEARTBEATS_PER_TIMEOUT_LEAST * TICK_MS;

/** A timer that is not given keeps its default, unless the other one requires a change. */
export function readTimers(flags: TimerFlags, errors: OptionErrors): ServeOptions['timers'] {
  const ticksOf = (flag: string, text: string | undefined, leastMs: number, greatestMs: number) =>
    text === undefined
      ? undefined
      : errors.check(() => Math.ceil(parseWhole(flag, text, leastMs, greatestMs) / TICK_MS));
  const heartbeat = ticksOf('--heartbeat-ms', flags.heartbeatMs, TICK_MS, HEARTBEAT_MS_GREATEST);
  const leastTicks = HEARTBEATS_PER_TIMEOUT_LEAST * (heartbeat ?? 1);
  const [flag, text] = ['--election-timeout-ms', flags.electionTimeoutMs];
  const electionTicks =
    ticksOf(flag, text, ELECTION_TIMEOUT_MS_LEAST, ELECTION_TIMEOUT_MS_GREATEST) ??
    Math.max(ELECTION_TICKS_MIN, leastTicks);
  if (electionTicks < leastTicks) {
    const least = `${HEARTBEATS_PER_TIMEOUT_LEAST} times --heartbeat-ms, ${leastTicks * TICK_MS}`;
    errors.add(flag, `give at least ${least}, not ${text}`);
  }
  const fitting = Math.floor(electionTicks / HEARTBEATS_PER_TIMEOUT_LEAST);
  return { heartbeatTicks: heartbeat ?? Math.min(HEARTBEAT_TICKS, fitting), electionTicks };
}
