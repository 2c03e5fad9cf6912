/** Each impairment of a real node raises an alert, also if discovery has dropped that node. */
import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { Teardown } from '../../clients/teardown.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { joiningWords, runMember } from '../../cluster/harness/member-cli.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { projectFile } from '../../repo/paths.js';
import { Shim } from '../../shim/fsync-shim.js';

const RULES = projectFile('docs/monitoring/alerts.yml');
const USED = new Set(readFileSync(RULES, 'utf8').match(/\w+/g));
const PATIENCE_MS = 120_000;

t.setTimeout(0);
const teardown = new Teardown();
const scratch = teardown.directory();
const shims = [1, 2, 3, 4].map(() => new Shim(teardown.directory()));
const nodeEnvironment = (nodeId: number) => shims[nodeId - 1]!.environment;
const cluster = await Cluster.start({ test: t, nodes: 3, nodeEnvironment });
const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
t.teardown(() => teardown[Symbol.asyncDispose]());
t.teardown(() => client.close());
// The leader now writes five times a second.
await client.acquire('held', { ttlMs: 600_000 });
const follower = await cluster.follower();
const other = 6 - follower - (await cluster.leader());

/** The alerts that fire if the nodes that run now keep their samples for ten minutes. */
async function firing(): Promise<string[]> {
  const input: object[] = [];
  for (const nodeId of cluster.runningIds) {
    const text = await (await fetch(`${cluster.httpUrl(nodeId)}/metrics`)).text();
    for (const [, name = '', labels, value] of text.matchAll(/^(\w+)(?:\{(.*)\})? ([\d.]+)$/gm)) {
      const series = `${name}{job="holdfast",instance="${nodeId}",${labels ?? ''}}`;
      if (USED.has(name)) input.push({ series, values: `${value}x10` });
    }
  }
  const query = { expr: 'ALERTS{alertstate="firing"}', eval_time: '10m', exp_samples: [] };
  const tests = [{ interval: '1m', input_series: input, promql_expr_test: [query] }];
  writeFileSync(`${scratch}/test.json`, JSON.stringify({ rule_files: [RULES], tests }));
  const { stdout, stderr, error } = spawnSync('promtool', [
    'test',
    'rules',
    `${scratch}/test.json`,
  ]);
  if (error) throw error;
  return `${stdout}${stderr}`.match(/(?<=alertname=")\w+/g) ?? [];
}

async function fires(t: Test, ...alerts: string[]): Promise<void> {
  const areFiring = async () => {
    const found = await firing();
    return alerts.every((each) => found.includes(each));
  };
  await t.resolves(waitFor(alerts.join(), areFiring, PATIENCE_MS), alerts.join(' and '));
}

async function isQuiet(t: Test): Promise<void> {
  const OURS = /MemberUnreached|NodeStalled|NodeNotReady|EntriesLost/;
  const hasNone = async () => !OURS.test(String(await firing()));
  await t.resolves(waitFor('no alert', hasNone, PATIENCE_MS), 'a sound cluster raises none');
}

t.test('a slow disk', { timeout: 0 }, async (t) => {
  await isQuiet(t);
  shims[follower - 1]!.delay(3_000);
  await fires(t, 'HoldfastNodeStalled', 'HoldfastNodeNotReady');
  const status = await runInProcess(['status', '--require-healthy'], cluster.endpointList);
  t.equal(status.status, 1);
  t.match(status.out, /tolerates no further failure.*disk that is too slow/s);
  await t.rejects(runMember(cluster, 'remove', String(other)), /too slow/);
  shims[follower - 1]!.pass();
  await isQuiet(t);
});

t.test('a member that has never answered', { timeout: 0 }, async (t) => {
  const joining = await cluster.join(4);
  await cluster.kill(4);
  await runMember(cluster, 'add', '4', ...joiningWords(joining));
  await fires(t, 'HoldfastMemberUnreached');
  await runMember(cluster, 'remove', '4');
  await cluster.forget(4);
  await isQuiet(t);
});

t.test('a node that has vanished, and then is reverted', { timeout: 0 }, async (t) => {
  await cluster.kill(follower);
  await fires(t, 'HoldfastMemberUnreached');
  cpSync(cluster.dataDirectory(follower), `${scratch}/old`, { recursive: true });
  await cluster.restart(follower);
  await isQuiet(t);
  await cluster.kill(follower);
  rmSync(cluster.dataDirectory(follower), { recursive: true });
  cpSync(`${scratch}/old`, cluster.dataDirectory(follower), { recursive: true });
  await cluster.restart(follower);
  await fires(t, 'HoldfastEntriesLost');
});

t.test('a node that is cut off', { timeout: 0 }, async (t) => {
  await cluster.cutOff(other);
  await fires(t, 'HoldfastNodeNotReady');
});
