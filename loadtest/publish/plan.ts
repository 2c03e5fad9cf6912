/** The runs of `npm run bench` that the Benchmarks page is made from. */
import { MANY_CALLERS } from '../languages/plan.js';

export const PIPELINED = 1_024;
export const CURVE_RATES = [1_000, 3_000, 10_000, 30_000, 60_000, 100_000];
export const SLOW_DISK_RATES = [1_000, 30_000];
export const FLUSH_DELAYS_MS = [1, 10] as const;

/** The scenes of the profile `network`, with their titles. */
export const PUBLISHED_OUTAGES = {
  'leader-killed': 'the leader is killed',
  'leader-vanishes': 'its machine vanishes',
  'zone-vanishes': 'it and a follower vanish',
} as const;
/** Enough for the stored results of 100,000 operations a second in HTTP batches. */
export const BATCH_RESULTS_MAX = 4_000_000;

const FEW = `1:${MANY_CALLERS}`;
const SYSTEMS = [
  `raw:${PIPELINED},client:${FEW}:${PIPELINED},etcd:${PIPELINED},etcd3:${FEW}`,
  `redlock:${PIPELINED},node-redlock:${FEW}:${PIPELINED}`,
  `node-redlock-volatile:${FEW}:${PIPELINED}`,
].join();

/** An HTTP load lasts until stored results expire, because only then is its rate sustainable. */
const BEYOND_RETENTION = '--duration 41 --warm-up 20 --rounds 3';
const MANY_RESULTS = `--setting freeResultsMax=${BATCH_RESULTS_MAX}`;

function curve(rates: readonly number[]): string {
  return `--profile load-curve --nodes 5 --rates ${rates.join()} --warm-up 15 --rounds 3`;
}

/** The flags of each run, by its name in the results. */
export const RUNS = {
  libraries: `--profile peers --systems ${SYSTEMS} --duration 2 --warm-up 15 --rounds 5`,
  languages: '--profile languages --warm-up 25 --rounds 5',
  java: '--profile java --rounds 3',
  features: '--profile features --tables empty --warm-up 60 --rounds 3',
  httpOne: '--profile http --connections 1 --duration 3 --rounds 3',
  httpMany: `--profile http ${BEYOND_RETENTION}`,
  httpBatch: `--profile http-batch ${MANY_RESULTS} ${BEYOND_RETENTION}`,
  hot: '--profile hot --duration 3 --rounds 3',
  curve: curve(CURVE_RATES),
  connections: '--profile connections --duration 3 --warm-up 15 --rounds 3',
  security: '--profile security --duration 5 --rounds 3',
  flushDelay1: `${curve(SLOW_DISK_RATES)} --flush-delay 1`,
  flushDelay10: `${curve(SLOW_DISK_RATES)} --flush-delay 10`,
  shards: '--profile shards --duration 5 --rounds 3',
  network: `--profile network --scenes ${Object.keys(PUBLISHED_OUTAGES).join()} --rounds 5`,
  failover: '--profile failover --duration 90',
  snapshot: '--profile snapshot',
} as const;

export type RunName = keyof typeof RUNS;
