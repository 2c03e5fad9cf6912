/** The `open-loop` profile: a fixed rate, or half of what `headline` reaches on the same nodes. */

import { MS_PER_S } from '../../src/collections/units.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import { OpenLoop } from '../loads/open-loop.js';
import { Probe } from '../meters/probe.js';
import {
  record,
  runLoad,
  sleep,
  WARM_UP_MS,
  type Window,
  warmUp,
  warmUpMsFor,
} from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { PROFILES, type ProfileDefaults } from './presets.js';
import { type Measured, plain } from './run.js';
import { closedLoop } from './run-closed.js';

const VIRTUAL_CLIENTS = 32_768;

async function runHeadline(target: Target, options: BenchOptions): Promise<Window> {
  const headline = PROFILES['headline'] as ProfileDefaults;
  const seconds = Math.min(options.durationS, headline.durationS);
  return runLoad(target, await closedLoop(target, headline), seconds, 'headline');
}

export async function runOpen(target: Target, options: BenchOptions): Promise<Measured> {
  const probe = await Probe.start();
  target.watch.probe = probe;
  const headline = options.isHalfRate ? await runHeadline(target, options) : null;
  const headlineRate = headline === null ? 0 : Math.round(headline.ops / headline.seconds);
  const rate = options.rate ?? Math.ceil(headlineRate / 2);
  const load = new OpenLoop({
    leader: await target.leader(),
    connections: options.connections,
    sessions: options.connections,
    names: NAMES_DEFAULT,
    sessionTtlMs: sessionTtlMs(options.durationS),
    acquiresPerSecond: rate / 2,
    renewalsPerSecond: 0,
    held: 0,
    churning: VIRTUAL_CLIENTS,
  });
  const { durationS, profile } = options;
  const isCold = options.warmUpS === 0;
  await load.open();
  if (!isCold) {
    const warmUpMs = headline === null ? warmUpMsFor(durationS) : WARM_UP_MS;
    load.start();
    await warmUp(target, warmUpMs, profile, (ms) => load.ramp(ms));
  }
  const window = await record(target, load, durationS, profile, () => {
    if (isCold) load.start();
    const slept = sleep(durationS * MS_PER_S);
    return probe.during(() => slept);
  });
  await load.stop();
  await load.close();
  return {
    ...plain(window, {
      probe: probe.reading,
      ...(headline && { headline_ops_per_second: headlineRate }),
    }),
    meters: headline === null ? [load.meter] : [headline.meter, load.meter],
    checks: [scheduleCheck(window, rate)],
    shape: { rate },
  };
}

/** Checks that an open loop kept up with its schedule. */
export function scheduleCheck(window: Window, rate: number): Check {
  const served = window.ops / window.seconds / rate;
  return {
    name: 'schedule',
    isKept: served > 0.98 || window.meter.refusals > 0,
    detail: `${(served * 100).toFixed(1)} % of what was due in the time was answered in it`,
  };
}
