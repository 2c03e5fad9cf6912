/** The `expiry` profile: many leases end within a second, beside the load of `headline`. */
import type { Target } from '../cluster/target.js';
import { Expiry } from '../loads/expiry.js';
import { sessionTtlMs } from '../loads/load.js';
import { record, say, sleep, WARM_UP_MS, warmUp } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import type { Measured } from './run.js';
import { closedLoop } from './run-closed.js';

const MS_PER_S = 1_000;
/** The load beside the expiring leases is measured alone for this long first. */
const QUIET_S = 5;
/** … and the nodes' counters are read this long before the first deadline, since that is slow. */
const BEFORE_WINDOW_MS = 1_500;
const SAMPLE_EVERY = 50;
/** The first expiry in the life of a node runs in code that is not compiled yet. */
const WARM_UP_LEASES = 20_000;

async function takeExpiring(
  target: Target,
  options: BenchOptions,
  leases: number,
): Promise<Expiry> {
  const expiry = new Expiry({
    leader: await target.leader(),
    connections: options.connections,
    leases,
    sampleEvery: SAMPLE_EVERY,
    sessionTtlMs: sessionTtlMs(options.durationS),
  });
  say(`taking ${leases} leases`);
  await expiry.open();
  return expiry;
}

export async function runExpiry(target: Target, options: BenchOptions): Promise<Measured> {
  const beside = await closedLoop(target, options, 'beside');
  await beside.open();
  beside.start();
  await warmUp(target, WARM_UP_MS, 'closed loop');
  const scenarioRun = await takeExpiring(target, options, Math.min(options.leases, WARM_UP_LEASES));
  await scenarioRun.freed();
  await scenarioRun.close();
  await record(target, beside, QUIET_S, 'alone ');
  const alone = beside.meter.total();
  const expiry = await takeExpiring(target, options, options.leases);
  await sleep(Math.max(0, expiry.untilWindowMs - BEFORE_WINDOW_MS));
  beside.meter.restart();
  let isWatchedWhole = false;
  const window = await record(target, beside, 0, 'expiry', async () => {
    isWatchedWhole = expiry.untilWindowMs > 0;
    await expiry.freed();
    await sleep(MS_PER_S);
  });
  await beside.stop();
  await expiry.close();
  await beside.close();
  const freedMs = expiry.freedMs - expiry.lastDeadlineMs;
  const granted = `${expiry.lateness.count} of ${expiry.waiterCount} granted`;
  return {
    window,
    meters: [beside.meter, scenarioRun.meter, expiry.meter],
    extra: {
      expiry: {
        leases: options.leases,
        is_watched_whole: isWatchedWhole,
        within_one_second: expiry.inWindow,
        waiters: expiry.waiterCount,
        window_ms: expiry.lastDeadlineMs - expiry.firstDeadlineMs,
        last_freed_late_ms: freedMs,
        lateness_ms: expiry.lateness.summarize(),
        others_p99_ms_alone: alone.at(99),
        others_p99_ms: beside.meter.total().at(99),
      },
    },
    checks: [
      {
        name: 'freed',
        isKept: expiry.freedMs > 0 && expiry.lateness.count === expiry.waiterCount,
        detail: `${granted}, the last ${freedMs} ms late`,
      },
    ],
    isRepeating: false,
  };
}
