/** The runbooks that need no systemd, with the commands of their pages, on one cluster. */

import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { clientAddresses, localNodes } from '../../../src/ops/local-cluster/layout.js';
import { formatEndpoint } from '../../../src/wire/client/transport.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runCli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import { reserveBasePort } from '../harness/ports.js';
import { Runbook } from '../harness/runbook.js';
import { waitFor } from '../harness/wait-for.js';
import { NpmStart } from './npm-start.js';
import { acquireOperation, grantIn, renewOperation } from './operations.js';

const NAME = 'jobs/nightly';
const TTL_MS = 3_600_000;
const PATIENCE_MS = 60_000;

const directory = fs.mkdtempSync(path.join(tmpdir(), 'holdfast-runbooks-'));
t.teardown(() => fs.rmSync(directory, { recursive: true, force: true }));
const port = await reserveBasePort();
const nodes = localNodes('', port);
const endpoints = clientAddresses(nodes);
/** A new cluster is on other ports than the local one. */
const NEW_WORDS = ['--peers', listOf('peer'), '--clients', listOf('client')];

const cluster = await Cluster.start({ test: t });
const caller = new LeaderCaller(cluster);
t.teardown(() => caller.close());
const held = grantIn(await caller.call(acquireOperation(NAME, NAME, TTL_MS)));

function listOf(kind: 'peer' | 'client'): string {
  return nodes.map((node) => `${node.nodeId}=${formatEndpoint(node[kind])}`).join(',');
}

/**
 * `npm start` on directories that a command made: the lock is granted above every earlier token.
 */
async function startAndGrant(t: Test, name: string): Promise<NpmStart> {
  const started = new NpmStart(t, path.join(directory, name), port);
  await started.ready();
  const client = await connect({ endpoints: endpoints.split(','), deadlineMs: PATIENCE_MS });
  await client.admin.shortenGrace(0, { actor: 'test', reason: 'the holder is stopped' });
  const { token } = await client.acquire(NAME, { waitMs: PATIENCE_MS });
  await client.close();
  t.ok(token > held.token, `token ${token} is above ${held.token}`);
  return started;
}

async function stop(started: NpmStart): Promise<void> {
  started.pressControlC();
  await waitFor('the nodes to end', () => started.servePids().length === 0);
}

t.test('replace a node', async (t) => {
  const runbook = new Runbook(t, 'Replace a node', cluster.endpointList);
  const { disk, peer, client } = await cluster.join(6);
  await runbook.run('member replace', disk, peer, client, '--timeout', '60s');
  t.equal(await cluster.ended(3), 'status 78');
  await cluster.forget(3);
  const list = await runbook.run('member list');
  t.match(list, /node 6 +voter/);
  t.notMatch(list, /node 3/);
  t.match(await runbook.run('member list --http', new URL(cluster.httpUrl(1)).host), /node 6/);
  t.equal((await caller.call(renewOperation(held.leaseId))).fields[2], held.token);
  t.strictSame(runbook.left, []);
});

t.test('back up', async (t) => {
  const runbook = new Runbook(t, 'Back up', cluster.endpointList, directory);
  await runbook.run('backup', '--peers', cluster.peerEndpoint(1));
  await runbook.run('verify');
  t.strictSame(runbook.left, []);
});

t.test('restore the local cluster', async (t) => {
  await Promise.all(cluster.runningIds.map((nodeId) => cluster.kill(nodeId)));
  const runbook = new Runbook(t, 'Restore the local cluster', endpoints, directory);
  await runbook.run('restore', ...NEW_WORDS);
  t.strictSame(runbook.take('npm'), ['npm', 'start']);
  const started = await startAndGrant(t, '.holdfast');
  const sink = path.join(directory, 'audit.jsonl');
  const files = ['--to', sink, '--checkpoint', path.join(directory, 'checkpoint')];
  await runCli(t, ['audit', 'send', ...files, '--once', '--endpoints', endpoints]);
  const [first = ''] = fs.readFileSync(sink, 'utf8').split('\n');
  matchExactly(t, JSON.parse(first), { type: 'restored', reason: /all five disks were lost/ });
  await stop(started);
  t.strictSame(runbook.left, []);
});
