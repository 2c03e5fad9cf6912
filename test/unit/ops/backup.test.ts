/** A backup is fetched from a node that serves: waited for, checked, and named last. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { PEER_HANDSHAKE_MS_MAX } from '../../../src/net/limits.js';
import { judgeBackup } from '../../../src/net/peers/membership.js';
import { NO_CREDENTIALS } from '../../../src/net/peers/node-socket.js';
import { PeerCall } from '../../../src/net/peers/peer-call.js';
import { PeerServer } from '../../../src/net/peers/peer-server.js';
import { checksum } from '../../../src/net/peers/peer-socket.js';
import { fetchSnapshot } from '../../../src/net/peers/snapshot-client.js';
import { type BackupPlan, takeBackup } from '../../../src/ops/recovery/backup.js';
import { demandSnapshot } from '../../../src/ops/recovery/request-snapshot.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { checkBackup } from '../../../src/storage/backup/backup-directory.js';
import { snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import { chunkFile, SnapshotFiles } from '../../../src/storage/snapshots/snapshot-files.js';
import { SnapshotSender } from '../../../src/storage/snapshots/snapshot-sender.js';
import { encodeBootstrap } from '../../../src/wire/disk/bootstrap-record.js';
import type { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import {
  decodePeerHelloReply,
  encodePeerHello,
  PEER_VERSION,
  type PeerHelloReply,
  PeerKind,
  PeerVerdict,
} from '../../../src/wire/peer/messages.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { bootstrapRecordOf, flipAt } from '../storage/scrub/scrub-fixture.js';
import { CLUSTER_ID, machineWith } from '../storage/snapshots/snapshot-maker.js';
import { useVirtualTime } from '../virtual-time.js';

const INDEX = 200;
const DISK_ID = new Uint8Array(16).fill(1);

/**
 * A peer port as node 1 of a bootstrapped cluster has it; its snapshot is made when it is wanted.
 */
async function node(t: Test, { isBootstrapped = true, makes = true, level = 1 } = {}) {
  useVirtualTime(t);
  const dataDirectory = path.join(t.testdir({}), 'node');
  const wanted: number[] = [];
  const snapshotSender = new SnapshotSender(dataDirectory, 0);
  const record = bootstrapRecordOf(DISK_ID);
  const server = new PeerServer({
    host: '127.0.0.1',
    port: 0,
    nodeId: 1,
    bootstrapRecord: {
      identity: () => {
        const bootstrapRecord = isBootstrapped ? encodeBootstrap(record) : null;
        return { nodeId: 1, diskId: DISK_ID, bootstrapRecord, zone: null };
      },
      accept: async () => undefined,
    },
    onNote: () => undefined,
  });
  const port = await server.listen();
  t.teardown(() => server.close());
  server.snapshotSender = snapshotSender;
  const known = { members: [], membersIndex: 0, clusterFeatureLevel: level };
  const membership = { nodeId: 1, clusterId: CLUSTER_ID, ...known };
  const hello = { version: PEER_VERSION, featureLevel: 1, nodeId: 1, clusterId: CLUSTER_ID };
  server.setValidator({
    hello: { ...hello, diskId: DISK_ID },
    judge: (given, isBackup) => {
      if (!isBackup) t.fail('a backup says what it is');
      return judgeBackup(given, membership);
    },
    onMessage: () => t.fail('a backup carries no message'),
  });
  server.onSnapshotWanted = (leastIndex) => {
    wanted.push(leastIndex);
    if (!makes || snapshotSender.index !== 0) return;
    const machine = machineWith(INDEX);
    const files = new SnapshotFiles(snapshotPath(dataDirectory, INDEX));
    machine.writeSnapshot(5_000, (chunk) => files.add(chunk));
    files.finish({
      clusterId: CLUSTER_ID,
      index: INDEX,
      term: 2,
      stampMs: machine.now,
      revision: machine.revision,
      digest: machine.digest(),
    });
    snapshotSender.index = INDEX;
  };
  const to = path.join(t.testdirName, 'backup');
  const address = { host: '127.0.0.1', port };
  const notes: string[] = [];
  const onNote = (text: string) => notes.push(text);
  const plan: BackupPlan = { to, peers: [address], leastIndex: 150, waitMs: 5_000, onNote };
  return { server, dataDirectory, snapshotSender, wanted, plan, to, address, notes, hello };
}

t.test('a command that does not know the cluster’s level ends at once', async (t) => {
  const { plan, wanted, notes } = await node(t, { level: FEATURE_LEVEL_MAX + 1 });
  const refusal = { code: 'BACKUP_NEWER', message: /upgrade the command$/ };
  await t.rejects(takeBackup({ ...plan, waitMs: 0 }), refusal);
  t.strictSame([wanted, notes], [[], []]);
});

t.test('a snapshot that is not there yet is asked for, fetched, checked and named', async (t) => {
  const { plan, to, wanted, snapshotSender } = await node(t);
  const record = await takeBackup(plan);
  t.strictSame(wanted, [150], 'once: then it is there');
  const digest = machineWith(INDEX).digest();
  matchExactly(t, record, { index: INDEX, term: 2, nodeId: 1, digest, clusterId: '07'.repeat(16) });
  matchExactly(t, record.members, [{ nodeId: 1 }, { nodeId: 2 }, { nodeId: 3 }]);
  const { faults, machine } = checkBackup(to);
  t.strictSame(faults, []);
  t.equal(machine?.digest(), digest);
  t.equal(fs.statSync(to).mode & 0o777, 0o700, 'it holds secrets');
  t.strictSame(fs.readdirSync(t.testdirName).sort(), ['backup', 'node']);
  await waitFor('the node to be free for its next snapshot', () => !snapshotSender.isPinned);
  await t.rejects(takeBackup(plan), { code: 'FOLDER_NOT_EMPTY' });
});

t.test('a stopped node is skipped, and a timeout reports the reasons', async (t) => {
  const { plan, to, address, notes } = await node(t, { makes: false });
  const nobody = { host: '127.0.0.1', port: 1 };
  const onNote = (text: string): void => {
    plan.onNote(text);
    useVirtualTime(t).stall(plan.waitMs);
  };
  const slow = { ...plan, peers: [nobody, address], onNote };
  await t.rejects(takeBackup(slow), {
    code: 'NO_SNAPSHOT',
    message: /127.0.0.1:1 did not answer.*it has no snapshot of index 150 or later/,
  });
  t.strictSame(notes, ['waiting for a snapshot of index 150']);
  t.notOk(fs.existsSync(to));
  t.strictSame(fs.readdirSync(t.testdirName), [], 'nothing is left of it');
});

t.test('a node that is not bootstrapped, or of another cluster, gives nothing', async (t) => {
  const { plan } = await node(t, { isBootstrapped: false });
  await t.rejects(takeBackup({ ...plan, waitMs: 0 }), { message: /it is not bootstrapped/ });
  const { dataDirectory, address, hello } = await node(t);
  const other = { ...hello, clusterId: new Uint8Array(16).fill(8), diskId: DISK_ID };
  const task = { dataDirectory, address, hello: other, leastIndex: 1, isBackup: true };
  await t.rejects(fetchSnapshot(task), /refuses this node.*of cluster 08/);
});

t.test('a chunk that is damaged on the node never becomes a backup', async (t) => {
  const { plan, to, server, dataDirectory } = await node(t);
  server.onSnapshotWanted!(plan.leastIndex);
  flipAt(chunkFile(snapshotPath(dataDirectory, INDEX), 1), 10);
  await t.rejects(takeBackup({ ...plan, waitMs: 0 }), {
    code: 'NO_SNAPSHOT',
    message: /chunk-000001 has a wrong checksum/,
  });
  t.notOk(fs.existsSync(to));
});

t.test('a failed write ends the backup at once, and blames this machine’s disk', async (t) => {
  const failures = { writeFileSync: 'ENOSPC', fsyncSync: 'EIO', mkdtempSync: 'EROFS' } as const;
  for (const [method, code] of Object.entries(failures)) {
    await t.test(code, async (t) => {
      const { plan, server, notes } = await node(t);
      server.onSnapshotWanted!(plan.leastIndex);
      const calls = t.capture(fs, method as keyof typeof failures, () => {
        throw Object.assign(new Error(`${code}: scripted`), { code, syscall: method });
      });
      const taking = takeBackup({ ...plan, waitMs: 0 }).finally(calls.restore);
      const message = new RegExp(`^Writing to the disk at /.* on this machine failed: ${code}`);
      await t.rejects(taking, { code: 'SYSTEM', message });
      t.equal(calls().length, 1);
      t.strictSame(notes, []);
      t.strictSame(fs.readdirSync(t.testdirName), ['node'], 'nothing is left of it');
    });
  }
});

t.test('the root of a new file system is filled from within, the record last', async (t) => {
  const { plan, to } = await node(t);
  fs.mkdirSync(path.join(to, 'lost+found'), { recursive: true });
  const renames = t.capture(fs, 'renameSync', fs.renameSync);
  await takeBackup(plan);
  t.equal(path.basename(String(renames().at(-1)?.args[1])), 'BACKUP.json');
  const { faults, ignored } = checkBackup(to);
  t.strictSame([faults, ignored], [[], ['lost+found']]);
  t.equal(fs.statSync(path.join(to, 'chunk-000000')).mode & 0o077, 0, 'it holds secrets');
  await t.rejects(takeBackup(plan), { code: 'FOLDER_NOT_EMPTY' });
});

t.test('a link to an empty directory receives the backup', async (t) => {
  const { plan, to } = await node(t);
  fs.mkdirSync(`${to}-real`);
  fs.symlinkSync(`${to}-real`, to);
  await takeBackup(plan);
  t.strictSame(checkBackup(`${to}-real`).faults, []);
});

t.test('`snapshot` outlasts a lost connection, and says what it waits for', async (t) => {
  const { server, address } = await node(t);
  const makeSnapshot = server.onSnapshotWanted!;
  const notes: string[] = [];
  let polls = 0;
  server.onSnapshotWanted = (leastIndex) => {
    polls += 1;
    useVirtualTime(t).stall(polls === 1 ? 3_000 : 11_000);
    if (polls === 1) for (const peer of server['peers']) peer.link.destroy('a test');
    if (polls === 3) makeSnapshot(leastIndex);
  };
  const made = await demandSnapshot(address, 150, 60_000, { onNote: (text) => notes.push(text) });
  t.equal(made.index, INDEX);
  const named = `the node at 127.0.0.1:${address.port}`;
  t.strictSame(notes, [
    `after 3 s, waiting for ${named} to answer`,
    `after 14 s, waiting for ${named} to take a snapshot of index 150`,
  ]);
});

t.test('`snapshot` gives up on a node that stays silent', async (t) => {
  const { server, address } = await node(t);
  let polls = 0;
  server.onSnapshotWanted = () => {
    polls += 1;
    useVirtualTime(t).stall(3_000);
    for (const peer of server['peers']) peer.link.destroy('a test');
  };
  await t.rejects(demandSnapshot(address, 150, 60_000, { silenceMs: 5_000 }), /Look at the node/);
  t.equal(polls, 2);
});

t.test('a backup that waits for long says so again', async (t) => {
  const { server, plan, notes } = await node(t);
  const makeSnapshot = server.onSnapshotWanted!;
  let polls = 0;
  server.onSnapshotWanted = (leastIndex) => {
    polls += 1;
    if (polls === 3) useVirtualTime(t).stall(30_000);
    if (polls === 4) makeSnapshot(leastIndex);
  };
  await takeBackup({ ...plan, waitMs: 60_000 });
  matchExactly(t, notes, [
    /^waiting for a snapshot/,
    /^after 30 s, waiting for a snapshot of index 150: /,
  ]);
});

t.test('a node that has stalled reads a hello before it judges it overdue', async (t) => {
  const { server, address, hello } = await node(t);
  const call = await PeerCall.open(address, {
    credentials: NO_CREDENTIALS,
    answerMsMax: 60_000,
    errorPrefix: '',
  });
  t.teardown(() => call.close());
  await waitFor('the connection', () => server.connectionCount === 1);
  const own = { ...hello, diskId: DISK_ID };
  // In the phase of the event loop in which the node's timers run.
  const reply = await new Promise<PeerHelloReply>((resolve, reject) => {
    setTimeout(() => {
      const encode = (out: OutBuffer) => encodePeerHello(out, own, checksum, PeerKind.BackupHello);
      call.ask(encode, decodePeerHelloReply).then(resolve, reject);
      useVirtualTime(t).stall(2 * PEER_HANDSHAKE_MS_MAX);
      useVirtualTime(t).advance(0);
    }, 1);
  });
  t.equal(reply.verdict, PeerVerdict.Welcome);
});
