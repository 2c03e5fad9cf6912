/**
 * Runs the `features` profile. The nodes and workers of each build stay up, and take turns: a round
 * has one slice of each case on each build.
 */
import { randomUUID } from 'node:crypto';
import { MS_PER_S } from '../../src/collections/units.js';
import { Teardown } from '../../test/clients/teardown.js';
import type { Cluster } from '../../test/cluster/harness/cluster.js';
import { projectRoot } from '../../test/repo/paths.js';
import { Target } from '../cluster/target.js';
import { PreloadedLeases } from '../loads/preloaded-leases.js';
import { cpuOf, cpuSum, totalUs } from '../meters/gauges.js';
import { readCommit, readLoad, readMachine } from '../meters/machine.js';
import { say } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { inTurn } from '../profiles/run.js';
import { htmlPage, tableHtml } from '../reports/html-report.js';
import { format } from '../reports/spread.js';
import { tableLines } from '../reports/text-report.js';
import { buildCommit, type OtherBuild } from '../rounds/other-build.js';
import { commandOf, type Output } from '../rounds/rounds.js';
import { WarmUps } from '../rounds/warm-ups.js';
import {
  type Case,
  casesOf,
  type FeaturePlan,
  type InterfaceName,
  type Job,
  jobOf,
  type TableName,
} from './plan.js';
import { featureMeasures, featureTables, type Sample } from './results.js';
import { startStores } from './stores.js';
import { Worker } from './workers.js';

const NODES = 5;
const PRELOADING_CONNECTIONS = 8;

/** The nodes and workers of one build. */
class Side {
  readonly samples: Sample[] = [];
  private readonly workers = new Map<InterfaceName, Worker>();

  private constructor(
    readonly target: Target,
    readonly commit: string,
  ) {}

  static async start(
    options: BenchOptions,
    build: OtherBuild | null,
    environment: Readonly<Record<string, string>>,
    teardown: Teardown,
  ): Promise<Side> {
    const own = build === null ? { program: null } : { program: build.command, ioThreads: null };
    const target = await Target.start({ ...options, ...own, nodes: NODES }, new WarmUps(null));
    teardown.teardown(() => target.close());
    const side = new Side(target, build?.commit ?? readCommit());
    for (const client of options.features?.clients ?? []) {
      const root = build?.directory ?? projectRoot;
      const worker = await Worker.start(client, root, target, environment);
      teardown.teardown(() => worker.close());
      side.workers.set(client, worker);
    }
    return side;
  }

  private async counts(worker: Worker) {
    const cluster = this.target.cluster as Cluster;
    const reports = await this.target.reports();
    return {
      commits: Math.max(...reports.map((each) => each.commit_index)),
      nodesUs: totalUs(cpuSum(cluster.nodeIds.map((id) => cpuOf(cluster.pid(id))))),
      clientUs: worker.cpuUs,
    };
  }

  async measure(each: Case, job: Job, table: TableName): Promise<Sample> {
    const worker = this.workers.get(each.client) as Worker;
    const [before, beganMs] = [await this.counts(worker), performance.now()];
    const cycles = await worker.run(job);
    const seconds = (performance.now() - beganMs) / MS_PER_S;
    const after = await this.counts(worker);
    return {
      ...each,
      table,
      per_second: cycles / seconds,
      client_cpu_us: (after.clientUs - before.clientUs) / cycles,
      nodes_cpu_us: (after.nodesUs - before.nodesUs) / cycles,
      commits: (after.commits - before.commits) / cycles,
    };
  }
}

/** Both builds get the same names. A round without a number is a warm-up. */
async function runRound(
  sides: readonly Side[],
  cases: readonly Case[],
  { table, ms, round }: { table: TableName; ms: number; round?: number },
): Promise<void> {
  say(`${round === undefined ? 'warm-up' : `round ${round + 1}`}, ${table} table`);
  for (const each of inTurn(cases, round ?? 0)) {
    const job = jobOf(each, ms, randomUUID().slice(0, 8), Math.random);
    for (const side of inTurn(sides, round ?? 0)) {
      const sample = await side.measure(each, job, table);
      if (round === undefined) continue;
      side.samples.push(sample);
      const title = `${side.commit}, ${each.client}, ${each.callers}, ${each.feature}`;
      say(`${title}: ${format(sample.per_second)} cycles/s`);
    }
  }
}

async function runTables(
  sides: readonly Side[],
  cases: readonly Case[],
  { features, warmUpS, durationS, rounds, leases }: BenchOptions,
): Promise<void> {
  for (const table of features?.tables ?? []) {
    for (const { target } of table === 'full' ? sides : []) {
      say(`taking ${format(leases)} leases`);
      await new PreloadedLeases(await target.leader(), PRELOADING_CONNECTIONS, leases).take();
    }
    await runRound(sides, cases, { table, ms: ((warmUpS ?? 0) * MS_PER_S) / cases.length });
    for (let round = 0; round < rounds; round += 1) {
      await runRound(sides, cases, { table, ms: durationS * MS_PER_S, round });
    }
  }
}

/** Rejects with UsageError if a program is missing, or a call fails. */
export async function runFeatures(options: BenchOptions, plan: FeaturePlan): Promise<Output> {
  const conditions = { machine: readMachine(), machine_load: readLoad() };
  const build = options.against === null ? null : buildCommit(options.against);
  const cases = casesOf(plan, options.inflight);
  await using teardown = new Teardown();
  const environment = await startStores(cases, teardown);
  const own = await Side.start(options, null, environment, teardown);
  const other = build && (await Side.start(options, build, environment, teardown));
  await runTables(other ? [own, other] : [own], cases, options);
  const report = {
    profile: options.profile,
    at: new Date().toISOString(),
    command: commandOf(options, options.rounds, other?.commit ?? null),
    ...conditions,
    commit: own.commit,
    measures: featureMeasures(own.samples, other?.samples ?? []),
    samples: own.samples,
    against: other && { commit: other.commit, samples: other.samples },
  };
  const tables = featureTables(own.samples, report.measures);
  const text = `${[report.command, ...tables.flatMap(tableLines)].join('\n')}\n`;
  return { report, text, html: htmlPage(report, tables.map(tableHtml).join('\n')), isValid: true };
}
