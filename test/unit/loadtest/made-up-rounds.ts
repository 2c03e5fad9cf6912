/** Made-up rounds of a benchmark, summarised by the real code. */
import { JAVA_CASES, JAVA_SERVICES } from '../../../loadtest/java/plan.js';
import { CASES } from '../../../loadtest/languages/plan.js';
import { Meter } from '../../../loadtest/meters/meter.js';
import type { Window } from '../../../loadtest/meters/window.js';
import { parseBench } from '../../../loadtest/options.js';
import { type Report, reportOf } from '../../../loadtest/reports/report.js';
import { type Result, summarize } from '../../../loadtest/rounds/rounds.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { OutcomeCode } from '../../../src/schema/errors.js';

/** The fields in which a round differs from the base report. */
export type Fields = Partial<Report>;

const meter = new Meter();
meter.isRecording = true;
for (const ms of [0.5, 2, 2, 300]) meter.onAnswer(CommandKind.Acquire, OutcomeCode.Ok, ms);

const cpu = { userUs: 8, systemUs: 4 };
const window: Window = {
  ...{ meter, seconds: 1, readingSeconds: 1, ops: 4, commits: 4, appliedOperations: 4 },
  ...{ leader: cpu, followers: cpu, followerCount: 4, client: cpu, clusterTimeRate: 1 },
  threads: { busiest: 2, main: 2, all: 6 },
  ...{ clientBytes: 400, peerBytes: null, flushes: null, snapshots: { begun: 0, made: 0 } },
};
const base = reportOf(
  'headline',
  '1.0 1.0 1.0',
  5,
  { connections: 8, inflight: 2_048, rate: null, duration_s: 1 },
  window,
  { checks: [], digests: [], renewalsLogged: null },
  { baseline: { append_fdatasync_per_second: 1_000 } },
);

/** The result of the command `line`, given its rounds and those of the other build. */
export function resultOf(line: string, rounds: Fields[], others: Fields[] = []): Result {
  const parsed = parseBench(line.split(' '));
  if (parsed.kind !== 'run') throw new Error(parsed.kind);
  const { options } = parsed;
  const report = (fields: Fields): Report => ({ ...base, profile: options.profile, ...fields });
  const latencies = new Map([[options.profile, meter.total()]]);
  const finished = rounds.map((fields) => ({ report: report(fields), meter, latencies }));
  return summarize(options, finished, others.map(report), options.against);
}

function lockRates(perCaller: number): Record<string, unknown> {
  return Object.fromEntries(
    CASES.map(({ key, callers }) => [
      key,
      { locks_per_second: perCaller * callers, p50_ms: 60 / perCaller, p99_ms: 9 },
    ]),
  );
}

/** A round of the profile `languages`. */
export const LANGUAGE_FIELDS: Fields = {
  versions: ['etcd 3'],
  languages: {
    holdfast: lockRates(30),
    etcd: lockRates(20),
    redis: lockRates(10),
    redis_volatile: lockRates(60),
    holding: { python: { renewals: 1, others: 1 }, go: { renewals: 2, others: 3 } },
  },
};

const JAVA_SAMPLES = Object.fromEntries(
  JAVA_CASES.map(({ key }) => [key, { ops_per_second: 500, p50_ms: 3 }]),
);

/** A round of the profile `java`. */
export const JAVA_FIELDS: Fields = {
  java: {
    ...Object.fromEntries(Object.keys(JAVA_SERVICES).map((service) => [service, JAVA_SAMPLES])),
    curator: { ...JAVA_SAMPLES, many: { ops_per_second: 100, p50_ms: 7 } },
  },
};

export function rates(...values: number[]): Fields[] {
  return values.map((rate) => ({ ops_per_second: rate }));
}
