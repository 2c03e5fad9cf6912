/** The sections of the Benchmarks page that are about Holdfast's nodes alone. */
import { table } from '../../test/docs/generate/markdown-table.js';
import { CONNECTION_COUNTS } from '../profiles/run-connections.js';
import { curveMeasure } from '../reports/measures.js';
import { format, formatRange, spreadOf } from '../reports/spread.js';
import { cell, median, withRange } from './cells.js';
import { FLUSH_DELAYS_MS, SLOW_DISK_RATES } from './plan.js';
import type { Results } from './results.js';
import {
  type Attempt,
  closestRate,
  DESIGN_RATE,
  P99_MS_MAX,
  RATE_STEP,
  REPEATS_MAX,
  STALL_MS_MAX,
  STOLEN_PERCENT_MAX,
  SUSTAINED_ROUNDS,
  SUSTAINED_S,
  sustainedRate,
} from './sustained.js';

/** The part of a thread's time to plan with. The rest drains the queue after a pause. */
const PLANNED_PERCENT = 70;
const US_PER_S = 1_000_000;

/** The outcome of the search, in sentences that the README repeats. */
export function searchOutcome(attempts: readonly Attempt[]): string {
  const rate = closestRate(attempts);
  const bold = `**${format(rate)} operations a second**`;
  if (sustainedRate(attempts) > 0) {
    return `Five durable nodes sustained ${bold} for a minute with a p99 under ${P99_MS_MAX} ms.`;
  }
  const none = `No rate stayed under a p99 of ${P99_MS_MAX} ms in all ${SUSTAINED_ROUNDS} rounds
of a minute.`;
  if (rate === 0) return none;
  const p99s = spreadOf(attempts.flatMap((each) => (each.rate === rate && each.p99_ms) || []));
  return `${none} Five durable nodes came closest at ${bold}, with a p99 of
${formatRange(p99s) || format(p99s.median)} ms.`;
}

function searchOrigin(on: Results['sustained_on']): string[] {
  if (on === undefined) return [];
  const { cpu, cores, memory_gib: gib, kernel, node } = on.machine;
  return [
    `These rounds ran on ${on.date} with commit \`${on.commit}\` and Node ${node}, apart from the
other figures, so do not compare them with those. The nodes and the load shared ${cores} cores of
${cpu}, with ${gib} GiB and Linux ${kernel}.`,
  ];
}

function probeSentences(attempts: readonly Attempt[]): string {
  const speeds = attempts.flatMap(({ probe }) => probe?.crc32_mib_per_second ?? []);
  if (speeds.length === 0) return 'No probe ran beside these rounds, and none was repeated.';
  const repeated = attempts.filter(({ repeats }) => repeats).length;
  const speed = spreadOf(speeds);
  const unprobed = attempts.length - speeds.length;
  const lack = unprobed === 0 ? '' : ` The probe’s reading was not kept for ${unprobed} more.`;
  return `A probe ran beside each round. If it saw
the machine stall for ${STALL_MS_MAX} ms, or lose ${STOLEN_PERCENT_MAX} % of its time to the host,
the round was repeated, whatever its result and at most ${REPEATS_MAX} times. That happened to
${repeated} of ${speeds.length} rounds.${lack} One core computed CRC-32 at
${formatRange(speed) || format(speed.median)} MiB a second.`;
}

function lossText({ leader_lost: loss }: Attempt): string {
  return loss === undefined ? 'leader lost' : `leader lost (${loss.cause})`;
}

export function designRateSection({ sustained, sustained_on, runs }: Results): string[] {
  const reached = sustainedRate(sustained);
  const design = `Holdfast is designed for ${format(DESIGN_RATE)} operations a second`;
  const verdict =
    reached >= DESIGN_RATE ? `${design}.` : `${design}, and did not sustain that here.`;
  const rates = [...new Set(sustained.map(({ rate }) => rate))].sort((a, b) => a - b);
  const rows = rates.map((rate) => {
    const rounds = sustained.filter((each) => each.rate === rate);
    const list = (field: 'p99_ms' | 'refusals' | 'snapshots'): string =>
      rounds
        .map((each) => (each[field] === null ? lossText(each) : format(each[field])))
        .join('; ');
    const result = rounds.every((each) => each.is_sustained) ? 'yes' : 'no';
    return [format(rate), list('p99_ms'), list('refusals'), list('snapshots'), result];
  });
  const callers = CONNECTION_COUNTS.map((count) => [
    format(count),
    cell(runs.connections, `ops_per_second_at_${count}`),
    median(runs.connections, `p99_ms_at_${count}`),
  ]);
  return [
    `## ${format(DESIGN_RATE)} operations a second`,
    `${verdict} ${searchOutcome(sustained)}`,
    `A rate counts as sustained if ${SUSTAINED_ROUNDS} rounds of ${SUSTAINED_S} s all keep up, stay
under that p99 and refuse nothing. Latency runs from the moment at which an operation was due, so
one stall of a second fails a round at any rate. The search has a
resolution of ${format(RATE_STEP)}, and leaves a rate at its first failed round.`,
    table(['offered a second', 'p99 of each round, ms', 'refused', 'snapshots', 'sustained'], rows),
    probeSentences(sustained),
    ...searchOrigin(sustained_on),
    `**The rate depends on the processor.** To find that of your machine, run
\`npm run bench:publish -- --search ${DESIGN_RATE}\`.`,
    `Such rates take callers that keep many requests in flight on a few connections. Here they were
the load generator’s eight connections. The clients for TypeScript and Java send requests in the
same way when their callers share them. HTTP without
[batches](reference/http.md#batches) sends one operation at a time on each connection. The leader
then pays for a read and a write for every operation, as it does with many separate clients:`,
    table(['connections, one request in flight on each', 'operations/s', 'p99, ms'], callers),
    `A node with four cores or more starts [I/O threads](operations/configuration.md#io-threads)
to take that work from its main thread. None ran here. **That default has not been measured on four
cores.**`,
  ];
}

/** Empty unless the rounds at the closest rate measured the leader's threads. */
export function leaderCpuSection({ sustained }: Results): string[] {
  const reached = closestRate(sustained);
  const rounds = sustained.filter(
    (each) => each.rate === reached && each.leader_main_cpu_us_per_op,
  );
  if (rounds.length === 0) return [];
  const main = spreadOf(rounds.map((each) => Number(each.leader_main_cpu_us_per_op)));
  const whole = spreadOf(rounds.map((each) => Number(each.leader_cpu_us_per_op)));
  const batch = spreadOf(rounds.map((each) => Number(each.ops_per_commit)));
  const rateAt = (percent: number): string =>
    format(Number(((US_PER_S * percent) / 100 / main.median).toPrecision(2)));
  return [
    '## The leader’s CPU time',
    `When each node has its own machine, the leader’s main thread limits the rate. These times are
from the rounds at ${format(reached)} operations a second, in which a log entry held about
${format(batch.median)} operations. They include the time in the kernel. At lower rates, the leader
spends its spare time on smaller entries, so an operation costs more.`,
    table(
      ['part of the leader', 'CPU time for an operation, µs'],
      [
        ['main thread', withRange(main)],
        ['whole process', withRange(whole)],
      ],
    ),
    `For the least CPU time that a rate needs, multiply it by these times.
The main thread must fit on one core, and
the whole process on all of them. On this processor, the main thread would be full at about
${rateAt(100)} operations a second. Plan with ${PLANNED_PERCENT} % of that, or
${rateAt(PLANNED_PERCENT)}, so that the queue drains after a pause. **These two rates are
projections, and were not measured.** They assume many requests in flight on a few connections.
TLS, a real network and smaller entries all add to the time for an operation.`,
  ];
}

export function securitySection({ runs: { security: run } }: Results): string[] {
  const row = (title: string, prefix: string, ratio: string | null): string[] => [
    title,
    cell(run, `${prefix}ops_per_second`),
    ratio === null ? '1' : cell(run, ratio),
    median(run, `${prefix}p50_ms`),
  ];
  return [
    '## TLS and authentication',
    `The load generator keeps 2,048 requests in flight. All three clusters run at once and take
turns under the load, so compare these rates only with each other.`,
    table(
      ['cluster', 'operations/s', 'relative rate', 'median, ms'],
      [
        row('plain', 'plain_', null),
        row('TLS and authentication', '', 'secured_over_plain'),
        row('the same, and encryption at rest', 'encrypted_', 'encrypted_over_plain'),
      ],
    ),
  ];
}

export function slowDiskSection({ runs }: Results): string[] {
  const rows = FLUSH_DELAYS_MS.flatMap((delayMs) =>
    SLOW_DISK_RATES.map((rate) => [
      `${delayMs} ms`,
      format(rate),
      ...['ops_per_second', 'acquire_p50_ms', 'acquire_p99_ms'].map((field) =>
        median(runs[`flushDelay${delayMs}`], curveMeasure(field, { nodes: 5, rate })),
      ),
    ]),
  );
  const head = ['offered a second', 'answered a second', 'median acquire, ms', 'p99, ms'];
  return [
    '## Slow disks',
    `A network volume flushes more slowly than this machine’s disk. To imitate one, these runs delay
every flush of every node. Compare their medians with those of the same rates under
[Latency](#latency). The p99 of these short runs is too noisy to compare.`,
    table(['added to each flush', ...head], rows),
  ];
}

export function shardsSection({ runs: { shards: run } }: Results): string[] {
  return [
    '## Shards',
    `[Shards](operations/sharding.md) add throughput only if each has cores of its own, so this
machine can show no more than their overhead. Two shards of one node each, with a core and a
TypeScript client for each, did ${cell(run, 'sharded_ops_per_second')} operations a second together.
That is ${cell(run, 'sharded_over_unrelated')} times the rate of two unrelated clusters.`,
  ];
}

export function memorySection({ runs: { connections, snapshot } }: Results): string[] {
  const rows = [
    ['the leader after a warm-up with eight connections', median(connections, 'leader_mib_before')],
    ...CONNECTION_COUNTS.map((count) => [
      `the leader later, with ${format(count)} busy connections`,
      median(connections, `leader_mib_at_${count}`),
    ]),
    ['the peak of any node while it takes a million leases', median(snapshot, 'holding_mib')],
    ['the same during snapshots and restarts', median(snapshot, 'peak_mib')],
  ];
  return [
    '## Memory',
    `Every node holds all locks in memory. The leader’s figures leave out the mapped pages of the
log, and move with its garbage collector. The peaks include those pages.
[Capacity](operations/capacity.md#memory-per-node) explains how to set a node’s limit.`,
    table(['state', 'resident memory, MiB'], rows),
  ];
}
