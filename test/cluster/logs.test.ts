/** What a node logs when the cluster changes, and that a stalled log reader stops nothing. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { compiledFile } from '../repo/paths.js';
import { runInProcess } from './harness/cli-in-process.js';
import { Cluster } from './harness/cluster.js';
import { reservePorts } from './harness/ports.js';
import { waitFor } from './harness/wait-for.js';

t.test('each change of role, membership and readiness is logged', async (t) => {
  const cluster = await Cluster.start({ nodes: 3, test: t });
  const logs = async (nodeId: number, text: string, since = 0) => {
    const count = () => cluster.output(nodeId).slice(since).split(`"message":"${text}`).length - 1;
    await waitFor(`node ${nodeId} logs "${text}"`, () => count() > 0 || null);
    return count();
  };
  const first = await cluster.leader();
  const others = cluster.nodeIds.filter((nodeId) => nodeId !== first);
  await logs(first, 'this node was elected leader');
  for (const nodeId of others) await logs(nodeId, 'this node is ready');
  await cluster.kill(first);
  const second = await cluster.leaderOtherThan(first);
  const follower = others.find((nodeId) => nodeId !== second)!;
  await logs(second, 'this node was elected leader');
  await logs(follower, `this node follows the leader, node ${second}`);

  const endpoints = others.map((nodeId) => cluster.endpoint(nodeId)).join();
  const removal = await runInProcess(['member', 'remove', `${first}`, '--reason', 'x'], endpoints);
  t.equal(removal.status, 0, removal.err);
  for (const nodeId of others) t.equal(await logs(nodeId, `node ${first} was removed`), 1);

  const leader = await cluster.leader();
  const mark = cluster.output(leader).length;
  await cluster.kill(others.find((nodeId) => nodeId !== leader)!);
  t.equal(await logs(leader, 'this node stopped leading', mark), 1);
  t.equal(await logs(leader, 'this node is not ready: no leader is known', mark), 1);
});

t.test('a node serves and stops while nobody reads its log', async (t) => {
  const directory = t.testdir();
  const pipe = path.join(directory, 'log');
  execFileSync('mkfifo', [pipe]);
  const unread = fs.openSync(pipe, fs.constants.O_RDWR | fs.constants.O_NONBLOCK);
  t.teardown(() => fs.closeSync(unread));
  const fillPipe = () => {
    for (;;) fs.writeSync(unread, '\n'.repeat(256));
  };
  t.throws(fillPipe, { code: 'EAGAIN' });
  const [client, peer, http] = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const flags = ['--client', client!, '--peer', peer!, '--http', http!, '--no-ballast'];
  flags.push('--bootstrap', '--unsafe-storage');
  const node = spawn(
    process.execPath,
    [compiledFile('src/cli/main.ts'), 'serve', '--data', path.join(directory, 'data'), ...flags],
    { stdio: ['ignore', fs.openSync(pipe, 'w'), 'inherit'] },
  );
  t.teardown(() => void node.kill('SIGKILL'));
  const ended = once(node, 'exit');
  const acquire = async () => {
    const options = { method: 'POST', body: '{}', headers: { 'content-type': 'application/json' } };
    const response = await fetch(`http://${http}/v1/locks/a/acquire`, options).catch(() => null);
    return response?.ok || null;
  };
  await waitFor('a grant', acquire);
  node.kill('SIGTERM');
  t.strictSame(await ended, [0, null]);
});
