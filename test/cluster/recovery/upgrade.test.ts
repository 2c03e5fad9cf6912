/**
 * A rolling upgrade and the way back, under load, between this build and one of an older commit
 * that has no change of members: digests agree at every step and no lease is lost. The commands are
 * those of docs/operations/upgrading.md.
 */
import path from 'node:path';
import t, { type Test } from 'tap';
import { type Client, connect, type Lease } from '../../../src/client/index.js';
import { compareDigests } from '../../../src/ops/verify/digests.js';
import { Findings } from '../../../src/ops/verify/finding.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { buildOldCommit, testWithOldBuild } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { sized } from '../acceptance/size.js';
import type { CliEnd } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { Load } from '../harness/load.js';
import { shellLines } from '../harness/runbook.js';
import { waitFor } from '../harness/wait-for.js';

const HELD = 12;
const TTL_MS = 600_000;
const PATIENCE_MS = 60_000;
const NEW_PROGRAM = compiledFile('src/cli/main.ts');
const CANARY = 2;
const NODES = sized(3, 5);
/** Groups that restart together, each a minority: all but the canary, and all nodes. */
const OTHERS = sized([[1], [3]], [[1], [3, 4], [5]]);
const GROUPS = sized([[1], [2], [3]], [[1, 2], [3, 4], [5]]);
/** So few that each build starts from snapshots that the other has written. */
const SNAPSHOTS = [
  '--snapshot-entries',
  sized('400', '1000'),
  '--log-tail-entries',
  sized('400', '500'),
];
const HOLD = ['--feature-level-max', '1'];

/** What each node runs at its next start. */
const programs = new Map<number, string>();
const words = new Map<number, readonly string[]>();

/** The commands of the runbook, as words for the CLI. */
function runbook(): string[][] {
  const lines = shellLines('Install the new version').filter((line) =>
    line.startsWith('holdfast '),
  );
  return lines.map((line) => line.split(' ').slice(1));
}

/** The running cluster, and what must be true of it at every step. */
class Upgrade {
  constructor(
    private readonly t: Test,
    private readonly cluster: Cluster,
    private readonly load: Load,
  ) {}

  /** Another build takes over the directory of a node. */
  private async restart(
    nodeId: number,
    program: string,
    more: readonly string[] = [],
  ): Promise<void> {
    const { t, cluster } = this;
    programs.set(nodeId, program);
    words.set(nodeId, more);
    t.equal(await cluster.terminate(nodeId), 'status 0', `node ${nodeId} ends in order`);
    await cluster.restart(nodeId);
  }

  /** The same for some nodes at once; all digests are compared behind it. */
  async change(
    nodeIds: readonly number[],
    program: string,
    more: readonly string[] = [],
  ): Promise<void> {
    const { load } = this;
    const before = load.grants;
    await Promise.all(nodeIds.map((nodeId) => this.restart(nodeId, program, more)));
    await this.compare();
    await waitFor('the load to go on', () => load.grants > before);
  }

  /** All nodes at one index have one state, while the load goes on. */
  async compare(): Promise<void> {
    const { t, cluster } = this;
    const findings = new Findings();
    const read = (nodeId: number) => cluster.status(nodeId);
    const report = await compareDigests(cluster.nodeIds, read, PATIENCE_MS, findings);
    t.same(findings.items, [], 'no two states differ');
    t.same(report.compared, cluster.nodeIds, `all compared, at ${report.index} last`);
  }

  async levels(): Promise<number[]> {
    const { cluster } = this;
    const statuses = await Promise.all(cluster.nodeIds.map((nodeId) => cluster.status(nodeId)));
    return statuses.map(({ featureLevel }) => featureLevel);
  }

  run(line: readonly string[]): Promise<CliEnd> {
    return runInProcess(line, this.cluster.endpointList);
  }
}

async function hold(client: Client): Promise<Lease[]> {
  const names = Array.from({ length: HELD }, (_, at) => `held/${at}`);
  return Promise.all(names.map((name) => client.acquire(name, { ttlMs: TTL_MS })));
}

async function upgradeAndBack(t: Test): Promise<void> {
  const oldProgram = path.join(buildOldCommit(), 'src/cli/main.js');
  const cluster = await Cluster.start({
    test: t,
    nodes: NODES,
    hasBallast: true, // the older build has no --no-ballast
    hasHttp: false, // its HTTP server does not run on Node 24
    nodeProgram: (nodeId) => programs.get(nodeId) ?? oldProgram,
    nodeArguments: (nodeId) => [...SNAPSHOTS, ...(words.get(nodeId) ?? [])],
  });
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: PATIENCE_MS });
  t.teardown(() => client.close());
  const held = await hold(client);
  const load = new Load(client, PATIENCE_MS, 2);
  const upgrade = new Upgrade(t, cluster, load);
  const removal = ['member', 'remove', '77', '--reason', 'nobody', '--timeout', '60s'];

  t.comment('one node first, compared by the commands of the runbook');
  await upgrade.change([CANARY], NEW_PROGRAM, HOLD);
  const commands = runbook();
  t.ok(commands.length > 0, 'the runbook has commands');
  // Its script runs the second comparison, which deploy/upgrade tests.
  for (const line of [...commands, ['verify']]) {
    const { status, out, err } = await upgrade.run(line);
    t.equal(status, 0, `holdfast ${line.join(' ')}: ${out}${err}`);
  }

  t.comment('then the others; the canary holds the level');
  for (const some of OTHERS) await upgrade.change(some, NEW_PROGRAM);
  t.same(await upgrade.levels(), new Array(NODES).fill(1));
  const refused = await upgrade.run(removal);
  t.match(refused.err, /UNSUPPORTED_VERSION.*needs feature level 2.*held by node 2/s);
  t.match((await upgrade.run(['status'])).out, `level 1: ${FEATURE_LEVEL_MAX} waits for node 2`);

  t.comment('back to the older build, on the same folders');
  for (const some of GROUPS) await upgrade.change(some, oldProgram);

  t.comment('and forth again: with the last node the level rises');
  for (const some of GROUPS) await upgrade.change(some, NEW_PROGRAM);
  const isNewest = (level: unknown): boolean => level === FEATURE_LEVEL_MAX;
  await waitFor('the level to rise', async () => (await upgrade.levels()).every(isNewest));
  await upgrade.compare();
  const done = await upgrade.run(removal);
  t.match(done.out, /node 77 is no member/, done.err);

  await load.end();
  t.comment(`${load.grants} grants meanwhile`);
  t.same(new Set(held.map(({ state }) => state)), new Set(['held']), 'no lease is lost');
  const locks = await Promise.all(held.map(({ name }) => client.get(name)));
  const tokens = locks.map((lock) => lock?.holder?.token);
  t.same(
    tokens,
    held.map(({ token }) => token),
    'nor changed',
  );

  t.comment('from now on the older build is refused, and the newer one takes its place again');
  programs.set(CANARY, oldProgram);
  await cluster.terminate(CANARY);
  cluster.launchOnly(CANARY);
  // By the others, or by itself when its own files are of the new level already. This oldest
  // build does not check the level of an entry, and stops at the first one of format 2.
  const refusal =
    /level 1, wanted at least \d|which this build does not know|is well formed|has format 3/;
  await waitFor('words of the refusal', () => refusal.test(cluster.output(CANARY)));
  await cluster.kill(CANARY);
  programs.set(CANARY, NEW_PROGRAM);
  await cluster.restart(CANARY);
  await cluster.settled();
}

testWithOldBuild(t, 'upgrade under load, back, and forth again', upgradeAndBack);
