import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import type { NodeStatus } from '../../../src/ops/cluster/node-status.js';
import { findDisagreement } from '../../../src/ops/cluster/node-status.js';
import { describeEnd, isSecondRequest } from '../../../src/ops/local-cluster/dev-children.js';
import { planDev } from '../../../src/ops/local-cluster/dev-plan.js';
import { exitReasonIn } from '../../../src/ops/local-cluster/exit-reason.js';
import {
  clientAddresses,
  type LocalNode,
  localNodes,
  serveArguments,
} from '../../../src/ops/local-cluster/layout.js';
import { formatTable } from '../../../src/ops/terminal/output.js';
import { parseServeOptions } from '../cli/serve-arguments.js';

t.test('node i: clients 7400 + i, HTTP 7500 + i, peers 7600 + i, directory node-i', async (t) => {
  const nodes = localNodes('/data', 7_400);
  t.equal(nodes.length, 5);
  for (const { nodeId, client, http, peer, dataDirectory } of nodes) {
    t.equal(client.port, 7_400 + nodeId);
    t.equal(http.port, 7_500 + nodeId);
    t.equal(peer.port, 7_600 + nodeId);
    t.equal(dataDirectory, `/data/node-${nodeId}`);
  }
  t.match(clientAddresses(nodes), /^127\.0\.0\.1:7401,.*,127\.0\.0\.1:7405$/);
});

t.test('serve accepts the arguments that dev gives a node', async (t) => {
  const nodes = localNodes('/data', 20_000);
  for (const node of nodes) {
    const words = serveArguments(nodes, node, node.nodeId === 1);
    t.equal(words.shift(), 'serve');
    const values = new Map<string, string>();
    for (let at = 0; at < words.length; at += 1) {
      const name = words[at] ?? '';
      const isFlag = name === '--bootstrap' || name === '--until-stdin-ends';
      values.set(name, isFlag ? 'yes' : (words[at + 1] ?? ''));
      if (!isFlag) at += 1;
    }
    const options = parseServeOptions({
      nodeId: values.get('--node-id'),
      data: values.get('--data'),
      client: values.get('--client'),
      peer: values.get('--peer'),
      http: values.get('--http'),
      peers: values.get('--peers'),
      clients: values.get('--clients'),
      bootstrap: values.has('--bootstrap'),
      untilStdinEnds: values.has('--until-stdin-ends'),
    });
    t.same(options.client, node.client);
    t.same(options.http, node.http);
    t.equal(options.members.length, 5);
    t.equal(options.bootstrap, node.nodeId === 1);
    t.ok(options.untilStdinEnds);
  }
});

function fill(node: LocalNode): void {
  mkdirSync(node.dataDirectory, { recursive: true });
  writeFileSync(path.join(node.dataDirectory, 'file'), 'x');
}

t.test(
  'dev bootstraps when all five directories are empty, or a bootstrap was interrupted',
  async (t) => {
    const directory = t.testdir({});
    const nodes = localNodes(directory, 20_000);
    t.ok(planDev(directory, nodes).isBootstrapping, 'nothing is there');
    for (const node of nodes) mkdirSync(node.dataDirectory);
    t.ok(planDev(directory, nodes).isBootstrapping, 'empty folders');
    fill(nodes[0]!);
    t.ok(planDev(directory, nodes).isBootstrapping, 'the mark of the first decision stands');
  },
);

t.test('dev never bootstraps over data, and starts a majority that has it', async (t) => {
  const directory = t.testdir({});
  const nodes = localNodes(directory, 20_000);
  const [one, two, three, ...others] = nodes;
  for (const node of [one, two, three]) fill(node!);
  const plan = planDev(directory, nodes);
  t.notOk(plan.isBootstrapping);
  t.same(plan.started, [one, two, three]);
  t.same(plan.wiped, others);
  for (const node of others) fill(node);
  t.same(planDev(directory, nodes), { isBootstrapping: false, started: nodes, wiped: [] });
});

t.test('dev refuses a minority of good directories, and warns of the tokens', async (t) => {
  const directory = t.testdir({});
  const nodes = localNodes(directory, 20_000);
  for (const node of nodes.slice(0, 2)) fill(node);
  t.throws(() => planDev(directory, nodes), {
    code: 'FOLDER_WIPED',
    message: /restore node-3, node-4, node-5 .*counts its tokens from 1 again/,
  });
});

t.test('a second signal within a second is the same request', async (t) => {
  t.notOk(isSecondRequest(0));
  t.notOk(isSecondRequest(999));
  t.ok(isSecondRequest(1_000));
});

t.test('a node’s exit is reported with its last log line, or with advice', async (t) => {
  t.equal(describeEnd(74, null, 'it is damaged.'), 'ended with status 74: it is damaged');
  t.match(describeEnd(null, 'SIGKILL', ''), /^ended by SIGKILL\. It is not restarted: Ctrl-C/);
  for (const signal of ['SIGABRT', 'SIGSEGV', 'SIGBUS'] as const) {
    const words = describeEnd(null, signal, '');
    t.match(words, new RegExp(`^ended by ${signal}: its data folder seems to be damaged`));
  }
});

t.test('the reported log line is the fatal line of the current run', async (t) => {
  const file = path.join(t.testdir({}), 'node-1.log');
  const line = (level: string, message: string): string =>
    `${JSON.stringify({ level, message })}\n`;
  const earlier = line('fatal', 'an earlier end');
  writeFileSync(file, earlier + line('info', 'serving'));
  t.equal(exitReasonIn(file, earlier.length), '');
  writeFileSync(file, earlier + line('fatal', 'the disk is full') + line('info', 'stopped'));
  t.equal(exitReasonIn(file, earlier.length), 'the disk is full');
  writeFileSync(file, `${earlier}holdfast: USAGE: --setting: no\n`);
  t.equal(exitReasonIn(file, earlier.length), 'USAGE: --setting: no');
});

t.test('status finds two nodes that applied the same entries and disagree', async (t) => {
  const status = (nodeId: number, appliedIndex: number, digest: string): NodeStatus => ({
    nodeId,
    role: 'follower',
    isServing: false,
    term: 1,
    leaderId: 1,
    commitIndex: appliedIndex,
    appliedIndex,
    revision: 1,
    clusterTimeMs: 1,
    digest,
    featureLevel: 1,
    members: [],
    counters: {},
    fields: {},
  });
  t.same(findDisagreement([status(1, 5, 'a'), status(2, 6, 'b'), status(3, 5, 'a')]), []);
  const found = findDisagreement([status(1, 5, 'a'), status(2, 6, 'b'), status(3, 5, 'c')]);
  t.same(
    found.map((each) => each.nodeId),
    [1, 3],
  );
});

t.test('a table has columns as wide as their longest cell', async (t) => {
  t.same(
    formatTable([
      ['a', 'bb', 'c'],
      ['aaa', 'b'],
    ]),
    ['a    bb  c', 'aaa  b'],
  );
});
