/**
 * Runs the rounds of the `network` profile. Only one cluster runs at a time. A long gap or a lost
 * lease is a result, but a worker that ends or nodes that do not agree again end the run.
 */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { MS_PER_S } from '../../src/collections/units.js';
import { projectRoot } from '../../test/repo/paths.js';
import { Shim } from '../../test/shim/fsync-shim.js';
import { type NodeChoices, Target } from '../cluster/target.js';
import { readCommit, readLoad, readMachine } from '../meters/machine.js';
import { say } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { inTurn } from '../profiles/run.js';
import { htmlPage, tableHtml } from '../reports/html-report.js';
import { rounded } from '../reports/report.js';
import { tableLines } from '../reports/text-report.js';
import { buildCommit, type OtherBuild } from '../rounds/other-build.js';
import { commandOf, type Output } from '../rounds/rounds.js';
import { WarmUps } from '../rounds/warm-ups.js';
import { INTERVIEW, runDistantCallers, runInterview, runStalls } from './load-scenes.js';
import { Network } from './network.js';
import {
  type ArrangementName,
  arrangedName,
  isEtcd,
  isForEtcd,
  LOADS,
  type NetworkPlan,
  SERVERS,
  SLOW_FLUSH_SCENE,
} from './plan.js';
import { describeSample, networkMeasures, networkTables, type Sample } from './results.js';
import { runScene } from './scene.js';
import { EtcdService, HoldfastService, type Service } from './services.js';
import type { Figures } from './timeline.js';
import { buildWorkers, type Commands, requireNetworkPrograms } from './workers.js';

const NODE_WARM_UP_S = 5;
const WORKER_WARM_UP_S = 1;
const SECURED = { security: { hasTlsAndAuth: true, hasEncryption: false } };

/** The measurements of one build. */
class Side {
  readonly samples: Sample[] = [];
  readonly commit: string;
  private round = 0;

  constructor(
    private readonly options: BenchOptions,
    private readonly network: Network,
    private readonly build: OtherBuild | null,
    private readonly commands: Commands,
  ) {
    this.commit = build?.commit ?? readCommit();
  }

  get results() {
    return { commit: this.commit, measures: networkMeasures(this.samples), samples: this.samples };
  }

  async runRound({ scenes, clients, arrangements }: NetworkPlan): Promise<void> {
    this.round += 1;
    say(`round ${this.round} of ${this.options.rounds}: ${this.commit}`);
    if (!clients.every(isEtcd)) await this.onHoldfast(scenes, arrangements);
    for (const [client, command] of this.commands) {
      if (!isEtcd(client)) continue;
      const etcd = new EtcdService(this.network.namespaces, client);
      const commands = new Map([[client, command]]);
      await this.runScenes(etcd, commands, scenes.filter(isForEtcd)).finally(() => etcd.close());
    }
  }

  private async onHoldfast(
    scenes: readonly string[],
    arrangements: readonly ArrangementName[],
  ): Promise<void> {
    const { network, options, build } = this;
    const commands = new Map([...this.commands].filter(([client]) => !isEtcd(client)));
    const go = commands.get('go');
    if (go && options.hasSequences) commands.set('go', ['env', 'WORKER_SEQUENCES=true', ...go]);
    if (commands.size > 0) {
      const disk = scenes.includes(SLOW_FLUSH_SCENE)
        ? new Shim(mkdtempSync(path.join(tmpdir(), 'disk-')))
        : undefined;
      const ofWorkers = scenes.filter((scene) => !LOADS.includes(scene));
      await this.onNodes({ environment: disk?.environment ?? {} }, (target) => {
        return this.runScenes(new HoldfastService(target, disk), commands, ofWorkers, arrangements);
      });
    }
    if (scenes.includes('leader-stalls')) {
      await this.onNodes(SECURED, async (target) => {
        this.add('leader-stalls', 'typescript', await runStalls(network, target, options, build));
      });
    }
    if (scenes.includes('interview')) {
      const snapshotEntries = options.snapshotEntries ?? INTERVIEW.snapshotEntries ?? null;
      await this.onNodes({ snapshotEntries }, async (target) => {
        this.add('interview', 'raw', await runInterview(network, target, options));
      });
    }
    if (scenes.includes('distant-callers')) {
      await this.onNodes({}, async (target) => {
        const found = await runDistantCallers(network, target, options, build);
        for (const [client, figures] of found) this.add('distant-callers', client, figures);
      });
    }
  }

  private async onNodes(
    choices: Partial<NodeChoices>,
    work: (target: Target) => Promise<void>,
  ): Promise<void> {
    const { options } = this;
    const usual: NodeChoices = {
      ...options,
      ...(options.transport === 'tls' && SECURED),
      nodes: SERVERS.length,
      program: this.build?.command ?? null,
      namespaces: this.network.namespaces,
    };
    const target = await Target.start({ ...usual, ...choices }, new WarmUps(options.warmUpS));
    await work(target).finally(() => target.close());
  }

  private async runScenes(
    service: Service,
    commands: Commands,
    scenes: readonly string[],
    arrangements: readonly ArrangementName[] = ['plain'],
  ): Promise<void> {
    const { network, options, round } = this;
    // A lease of 3 s is renewed every second, and each round's fault comes later in that second.
    const warmUpMs = (WORKER_WARM_UP_S + (round - 1) / options.rounds) * MS_PER_S;
    const durationMs = options.durationS * MS_PER_S;
    const setup = { network, service, commands, warmUpMs, durationMs };
    await service.settle();
    // Cold nodes would lengthen the gap of the first scene, with which the others are compared.
    const coldMs = (options.warmUpS ?? NODE_WARM_UP_S) * MS_PER_S;
    if (coldMs > 0) await runScene({ ...setup, durationMs: coldMs }, 'healthy', 'plain');
    for (const scene of inTurn(scenes, round - 1)) {
      for (const arrangement of inTurn(arrangements, round - 1)) {
        const found = await runScene(setup, scene, arrangement);
        const name = arrangedName(scene, arrangement);
        for (const [client, figures] of found) this.add(name, client, figures);
      }
    }
  }

  private add(scene: string, client: string, exact: Figures): void {
    const entries = Object.entries(exact).map(([name, value]) => [name, rounded(value, 1)]);
    const sample = { round: this.round, scene, client, figures: Object.fromEntries(entries) };
    this.samples.push(sample);
    say(describeSample(sample));
  }
}

/** Rejects with UsageError if this machine cannot run the plan. */
export async function runNetwork(options: BenchOptions, plan: NetworkPlan): Promise<Output> {
  const clients = plan.scenes.every((scene) => LOADS.includes(scene)) ? [] : plan.clients;
  const versions = requireNetworkPrograms(clients, plan.arrangements.includes('haproxy'));
  const conditions = { machine: readMachine(), machine_load: readLoad(), versions };
  const build = options.build === null ? null : buildCommit(options.build, projectRoot, '--build');
  const other = options.against === null ? null : buildCommit(options.against);
  const network = await Network.open();
  const commands = await buildWorkers(clients, build?.directory ?? projectRoot);
  const sides: [Side, ...Side[]] = [new Side(options, network, build, commands)];
  if (other !== null) {
    const ofHoldfast = clients.filter((client) => !isEtcd(client));
    const others = await buildWorkers(ofHoldfast, other.directory);
    sides.push(new Side({ ...options, ioThreads: null }, network, other, others));
  }
  for (let index = 0; index < options.rounds; index += 1) {
    for (const side of inTurn(sides, index)) await side.runRound(plan);
  }
  network.close();
  const report = {
    profile: options.profile,
    at: new Date().toISOString(),
    command: commandOf(options, options.rounds, other?.commit ?? null),
    ...conditions,
    ...sides[0].results,
    against: sides[1]?.results,
  };
  const tables = sides.flatMap(({ samples, commit }) => networkTables(samples, commit));
  const text = `${[report.command, ...tables.flatMap(tableLines)].join('\n')}\n`;
  const html = htmlPage(report, tables.map(tableHtml).join('\n'));
  return { report, text, html, isValid: true };
}
