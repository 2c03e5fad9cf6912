/** A repair takes a member’s snapshot when it is whole, new enough and gives its own digest. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { PeerServer } from '../../../src/net/peers/peer-server.js';
import { fetchFrom } from '../../../src/ops/recovery/repair.js';
import { readIdentity } from '../../../src/storage/scrub/state-check.js';
import {
  draftPath,
  incomingPath,
  publishSnapshot,
} from '../../../src/storage/snapshots/snapshot-directory.js';
import { SnapshotFiles } from '../../../src/storage/snapshots/snapshot-files.js';
import { SnapshotSender } from '../../../src/storage/snapshots/snapshot-sender.js';
import { PEER_VERSION, PeerVerdict } from '../../../src/wire/peer/messages.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { makeFixture } from '../storage/scrub/scrub-fixture.js';
import { CLUSTER_ID, machineWith } from '../storage/snapshots/snapshot-maker.js';

const INDEX = 60;

/** A member that sends a snapshot of INDEX; `digest`: what its manifest says. */
async function member(t: Test, directory: string, digest: string) {
  const machine = machineWith(INDEX);
  const files = new SnapshotFiles(draftPath(directory, INDEX));
  machine.writeSnapshot(500, (chunk) => files.add(chunk));
  const { now: stampMs, revision } = machine;
  const state = { clusterId: CLUSTER_ID, index: INDEX, term: 1, stampMs, revision };
  files.finish({ ...state, digest: digest || machine.digest() });
  publishSnapshot(directory, files.directory, INDEX);
  const identity = () => ({
    nodeId: 2,
    diskId: new Uint8Array(16),
    bootstrapRecord: null,
    zone: null,
  });
  const server = new PeerServer({
    host: '127.0.0.1',
    port: 0,
    nodeId: 2,
    bootstrapRecord: { identity, accept: async () => undefined },
    onNote: () => undefined,
  });
  const port = await server.listen();
  server.snapshotSender = new SnapshotSender(directory, INDEX);
  const diskId = new Uint8Array(16).fill(2);
  const asked: number[] = [];
  server.setValidator({
    hello: { version: PEER_VERSION, featureLevel: 1, nodeId: 2, clusterId: CLUSTER_ID, diskId },
    judge: ({ nodeId }) => {
      asked.push(nodeId);
      return { verdict: PeerVerdict.Welcome, text: '' };
    },
    onMessage: () => t.fail('a fetch carries no message'),
  });
  t.teardown(() => server.close());
  return { address: { host: '127.0.0.1', port }, asked };
}

async function setUp(t: Test, digest = '') {
  const parent = t.testdir({});
  const { address, asked } = await member(t, path.join(parent, 'member'), digest);
  const dataDirectory = await makeFixture(t, { last: 20, directory: path.join(parent, 'own') });
  const { state, bootstrapRecord } = readIdentity(dataDirectory);
  const task = { dataDirectory, state: state!, bootstrapRecord: bootstrapRecord! };
  return { address, asked, task, dataDirectory };
}

t.test('the snapshot is fetched under this node’s identity, ready to adopt', async (t) => {
  const { address, asked, task, dataDirectory } = await setUp(t);
  const manifest = await fetchFrom({ ...task, leastIndex: INDEX }, address);
  matchExactly(t, manifest, { index: INDEX, digest: machineWith(INDEX).digest() });
  t.ok(fs.existsSync(path.join(incomingPath(dataDirectory, INDEX), 'MANIFEST')));
  t.strictSame(asked, [1]);
});

t.test('a snapshot that is too old is not taken', async (t) => {
  const { address, task } = await setUp(t);
  const asking = fetchFrom({ ...task, leastIndex: INDEX + 1 }, address);
  await t.rejects(asking, { message: /it has no snapshot of index 61 or later/ });
});

t.test('a snapshot that does not match its digest is refused and discarded', async (t) => {
  const { address, task, dataDirectory } = await setUp(t, '0'.repeat(32));
  const asking = fetchFrom({ ...task, leastIndex: INDEX }, address);
  await t.rejects(asking, { message: /its snapshot has digest [0-9a-f]{32}, wanted 000/ });
  t.notOk(fs.existsSync(incomingPath(dataDirectory, INDEX)));
});
