/** The `watch-fanout` profile: watchers on every node receive a steady stream of events. */

import type { Target } from '../cluster/target.js';
import { FanOut } from '../loads/fan-out.js';
import { sessionTtlMs } from '../loads/load.js';
import { runLoad } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import type { Measured } from './run.js';

const WATCHERS = 5_000;

export async function runFanOut(target: Target, options: BenchOptions): Promise<Measured> {
  const rate = options.rate ?? 1;
  const transport = options.httpEngine === null ? 'tcp' : 'websocket';
  const load = new FanOut({
    leader: await target.leader(),
    nodes: options.httpEngine === null ? target.endpoints : target.httpEndpoints,
    transport,
    connections: options.connections,
    watchers: WATCHERS,
    rate,
    sessionTtlMs: sessionTtlMs(options.durationS),
  });
  const window = await runLoad(target, load, options.durationS, options.profile);
  const { missing, deliveries, lag } = load;
  const served = window.ops / window.seconds / rate;
  return {
    window,
    meters: [load.meter],
    extra: {
      watch_fanout: {
        watchers: WATCHERS,
        transport,
        connections: options.connections,
        deliveries,
        deliveries_per_second: Math.round(deliveries / window.seconds),
        lag_ms: lag.summarize(),
      },
    },
    checks: [
      {
        name: 'deliveries',
        isKept: missing === 0,
        detail: `${deliveries} told, ${missing} missing`,
      },
      {
        name: 'schedule',
        isKept: served > 0.98,
        detail: `${(served * 100).toFixed(1)} % of what was due in the time was answered in it`,
      },
    ],
    isRepeating: false,
  };
}
