/** A snapshot travels from member to member: whole or not at all, and no chunk twice. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { PeerServer } from '../../../../src/net/peers/peer-server.js';
import { fetchSnapshot } from '../../../../src/net/peers/snapshot-client.js';
import { restoreNow } from '../../../../src/storage/snapshots/restore.js';
import {
  draftPath,
  incomingPath,
  publishSnapshot,
  snapshotPath,
} from '../../../../src/storage/snapshots/snapshot-directory.js';
import { chunkFile, SnapshotFiles } from '../../../../src/storage/snapshots/snapshot-files.js';
import { SnapshotSender } from '../../../../src/storage/snapshots/snapshot-sender.js';
import { PEER_VERSION, type PeerHello, PeerVerdict } from '../../../../src/wire/peer/messages.js';
import type { ChunkName } from '../../../../src/wire/peer/snapshot-transfer.js';
import { CLUSTER_ID, machineWith } from './snapshot-maker.js';

const INDEX = 60;

function helloOf(nodeId: number): PeerHello {
  const diskId = new Uint8Array(16).fill(nodeId);
  return { version: PEER_VERSION, featureLevel: 1, nodeId, clusterId: CLUSTER_ID, diskId };
}

/** A snapshot sender that breaks off after so many chunks, or changes one. */
class OddSnapshotSender extends SnapshotSender {
  /** Chunks given out. */
  given = 0;
  breakAfter = Number.POSITIVE_INFINITY;
  changes = -1;
  onBreak = (): void => undefined;

  override async chunk(name: ChunkName): Promise<Uint8Array> {
    if (this.given === this.breakAfter) this.onBreak();
    this.given += 1;
    const chunk = await super.chunk(name);
    if (name.position === this.changes) chunk[0]! ^= 1;
    return chunk;
  }
}

async function setUp(t: Test) {
  const directories = t.testdir({ leader: {}, follower: {} });
  const leader = path.join(directories, 'leader');
  const dataDirectory = path.join(directories, 'follower');
  fs.mkdirSync(path.join(dataDirectory, 'snapshots'));
  const machine = machineWith(INDEX);
  const files = new SnapshotFiles(draftPath(leader, INDEX));
  machine.writeSnapshot(500, (chunk) => files.add(chunk));
  const { now: stampMs, revision } = machine;
  const state = { clusterId: CLUSTER_ID, index: INDEX, term: 1, stampMs, revision };
  const manifest = files.finish({ ...state, digest: machine.digest() });
  publishSnapshot(leader, files.directory, INDEX);
  const snapshotSender = new OddSnapshotSender(leader, INDEX);
  const bootstrapRecord = {
    identity: () => ({ nodeId: 1, diskId: new Uint8Array(16), bootstrapRecord: null, zone: null }),
    accept: async () => undefined,
  };
  const server = new PeerServer({
    host: '127.0.0.1',
    port: 0,
    nodeId: 1,
    bootstrapRecord,
    onNote: () => undefined,
  });
  const port = await server.listen();
  server.snapshotSender = snapshotSender;
  server.setValidator({
    hello: helloOf(1),
    judge: ({ nodeId }) =>
      nodeId === 2
        ? { verdict: PeerVerdict.Welcome, text: '' }
        : { verdict: PeerVerdict.UnknownNode, text: 'who is that' },
    onMessage: () => t.fail('a fetch carries no message'),
  });
  t.teardown(() => server.close());
  const fetch = (fields: { leastIndex?: number; nodeId?: number } = {}) =>
    fetchSnapshot({
      dataDirectory,
      address: { host: '127.0.0.1', port },
      hello: helloOf(fields.nodeId ?? 2),
      leastIndex: fields.leastIndex ?? 1,
      answerMsMax: 30_000,
    });
  return { leader, dataDirectory, snapshotSender, server, manifest, machine, fetch };
}

t.test('a fetched snapshot restores the leader’s state', async (t) => {
  const { dataDirectory, snapshotSender, manifest, machine, fetch } = await setUp(t);
  t.notOk(snapshotSender.isPinned);
  const result = await fetch({ leastIndex: INDEX });
  t.ok(snapshotSender.isPinned, 'nothing is compacted under it');
  t.strictSame(result.manifest, manifest);
  t.equal(result.resumed, 0);
  const restored = restoreNow(incomingPath(dataDirectory, INDEX), manifest, new Uint32Array(2));
  t.ok(typeof restored !== 'string' && restored.digest() === machine.digest());
  const again = await fetch();
  t.equal(again.resumed, manifest.chunks.length, 'a second fetch finds everything there');
});

t.test('a fetch that is interrupted at any chunk resumes there', async (t) => {
  const { snapshotSender, server, manifest, fetch } = await setUp(t);
  const count = manifest.chunks.length;
  t.ok(count >= 10, `${count} chunks`);
  snapshotSender.onBreak = () => {
    server.setValidator(null);
  };
  const gate = {
    hello: helloOf(1),
    judge: () => ({ verdict: PeerVerdict.Welcome, text: '' }),
    onMessage: () => undefined,
  };
  for (let chunk = 1; chunk < count; chunk += 1) {
    // One more chunk arrives each time, then the connection is gone.
    snapshotSender.given = 0;
    snapshotSender.breakAfter = 1;
    await t.rejects(fetch(), /other end closed|ECONNRESET/);
    server.setValidator(gate);
  }
  snapshotSender.breakAfter = Number.POSITIVE_INFINITY;
  snapshotSender.given = 0;
  const { resumed } = await fetch();
  t.equal(resumed, count - 1);
  t.equal(snapshotSender.given, 1, 'only what was missing was asked for');
});

t.test('a chunk that arrives damaged is refused, and so is one damaged since', async (t) => {
  const { dataDirectory, snapshotSender, manifest, fetch } = await setUp(t);
  snapshotSender.changes = 3;
  await t.rejects(fetch(), /its chunk-000003 has a wrong checksum/);
  t.notOk(fs.existsSync(chunkFile(incomingPath(dataDirectory, INDEX), 3)));
  snapshotSender.changes = -1;
  const first = chunkFile(incomingPath(dataDirectory, INDEX), 0);
  fs.writeFileSync(first, fs.readFileSync(first).subarray(1));
  const { resumed } = await fetch();
  t.equal(resumed, 2, 'of three, one was damaged on this disk');
  t.equal(snapshotSender.given, manifest.chunks.length + 2);
});

t.test('no member, no snapshot, too old or gone: each is refused by name', async (t) => {
  const { leader, dataDirectory, snapshotSender, fetch } = await setUp(t);
  await t.rejects(fetch({ nodeId: 9 }), /refuses this node: who is that/);
  await t.rejects(fetch({ leastIndex: INDEX + 1 }), /no snapshot of index 61 or later/);
  fs.rmSync(chunkFile(snapshotPath(leader, INDEX), 2));
  await t.rejects(fetch(), /snapshot of index 60 is gone/);
  snapshotSender.index = 0;
  await t.rejects(fetch(), /no snapshot/);
  t.notOk(fs.existsSync(path.join(incomingPath(dataDirectory, INDEX), 'MANIFEST')));
});

t.test('a partial fetch is discarded when a newer snapshot is fetched', async (t) => {
  const { dataDirectory, fetch } = await setUp(t);
  fs.mkdirSync(incomingPath(dataDirectory, 12));
  await fetch();
  t.strictSame(fs.readdirSync(path.join(dataDirectory, 'snapshots')), [
    path.basename(incomingPath(dataDirectory, INDEX)),
  ]);
});
