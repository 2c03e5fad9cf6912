/**
 * Snapshots on media that lose what was not synced: the process is killed at any sync point
 * and between any two names that go, and later the power goes. What a start has gone on from is
 * there at the next.
 */
import t, { type Test } from 'tap';
import { Prng } from '../../src/collections/prng.js';
import { fetchSteps } from '../../src/net/peers/snapshot-fetch.js';
import {
  draftPath,
  openSnapshots,
  publishSnapshot,
} from '../../src/storage/snapshots/snapshot-directory.js';
import { SnapshotFiles } from '../../src/storage/snapshots/snapshot-files.js';
import { OutBuffer } from '../../src/wire/msgpack/out-buffer.js';
import { PEER_HEADER_BYTES } from '../../src/wire/peer/messages.js';
import { publishFetched } from '../../src/workers/jobs.js';
import { sized } from '../repo/size.js';
import { CLUSTER_ID, machineWith } from '../unit/storage/snapshots/snapshot-maker.js';
import { PowerCut } from './devices/media.js';
import { SimDisk } from './sim-disk.js';
import { SimSnapshotSender } from './sim-snapshot-sender.js';

const OLD = 20;
const NEW = 60;
const POWER_SEEDS = sized(2, 6);
const MACHINES = { [OLD]: machineWith(OLD), [NEW]: machineWith(NEW) };

function makeSnapshot({ directory }: SimDisk, index: typeof OLD | typeof NEW): void {
  const machine = MACHINES[index];
  const files = new SnapshotFiles(draftPath(directory, index));
  machine.writeSnapshot(500, (chunk) => files.add(chunk));
  const { now: stampMs, revision } = machine;
  const state = { clusterId: CLUSTER_ID, index, term: 1, stampMs, revision };
  files.finish({ ...state, digest: machine.digest() });
  publishSnapshot(directory, files.directory, index);
}

/** Fetches and publishes the sender's snapshot. Returns how many chunks were there already. */
function fetch(disk: SimDisk, source: SimDisk, snapshotSender: SimSnapshotSender): number {
  const goal = { dataDirectory: disk.directory, clusterId: CLUSTER_ID, leastIndex: 1 };
  const steps = fetchSteps(goal);
  let step = steps.next();
  while (step.done !== true) {
    const out = new OutBuffer();
    step.value.encode(out);
    const frame = snapshotSender.answer(source.media, out.bytes.slice(0, out.length)) as Uint8Array;
    const answer = step.value.decode(frame, PEER_HEADER_BYTES, frame.length) as Uint8Array;
    step = steps.next(answer);
  }
  publishFetched({ dataDirectory: disk.directory, index: step.value.manifest.index });
  return step.value.resumed;
}

/** Kills the process at the step `at` of its media. True when the work was done before. */
function killedAt(disk: SimDisk, at: number, work: () => void): boolean {
  disk.media.stepsLeft = at;
  try {
    work();
    return true;
  } catch (error) {
    if (!(error instanceof PowerCut)) throw error;
    return false;
  } finally {
    disk.media.stepsLeft = Number.POSITIVE_INFINITY;
  }
}

function indexAtStart({ directory }: SimDisk, t: Test): number {
  const manifest = openSnapshots(directory, (text) => t.fail(text));
  return manifest?.index ?? 0;
}

function setUp(t: Test) {
  const [disk, source] = [new SimDisk(), new SimDisk()];
  t.teardown(() => {
    disk.media.forget();
    source.media.forget();
  });
  openSnapshots(disk.directory, () => undefined);
  openSnapshots(source.directory, () => undefined);
  makeSnapshot(disk, OLD);
  makeSnapshot(source, NEW);
  return { disk, source, snapshotSender: new SimSnapshotSender(source.directory, NEW, () => 0) };
}

type Room = ReturnType<typeof setUp>;

/** Runs `judge` for a kill at each step of `work`, and each fate of what was not synced. */
function everywhere(
  t: Test,
  work: (room: Room) => void,
  judge: (room: Room, prng: Prng, about: string) => void,
): void {
  for (let at = 0; ; at += 1) {
    let isDone = false;
    for (let seed = 1; seed <= POWER_SEEDS; seed += 1) {
      const room = setUp(t);
      isDone = killedAt(room.disk, at, () => work(room));
      judge(room, new Prng(seed), `step ${at}, seed ${seed}`);
      room.disk.media.forget();
      room.source.media.forget();
    }
    if (isDone) break;
  }
}

t.test('the snapshot that a node starts from survives a power loss', (t) => {
  const fetchIt = (room: Room): void => {
    fetch(room.disk, room.source, room.snapshotSender);
  };
  everywhere(t, fetchIt, ({ disk }, prng, about) => {
    const before = indexAtStart(disk, t);
    disk.media.losePower(prng);
    const after = indexAtStart(disk, t);
    if (after < before || before < OLD) t.fail(`${about}: from ${before}, then from ${after}`);
  });
  const makeIt = ({ disk }: Room): void => makeSnapshot(disk, NEW);
  everywhere(t, makeIt, ({ disk }, prng, about) => {
    const before = indexAtStart(disk, t);
    disk.media.losePower(prng);
    const after = indexAtStart(disk, t);
    if (after < before || before < OLD) t.fail(`${about}: from ${before}, then from ${after}`);
  });
  t.pass('at every step');
  t.end();
});

t.test('a fetch that resumes after a kill survives a power loss', (t) => {
  let resumed = 0;
  const fetchIt = (room: Room): void => {
    fetch(room.disk, room.source, room.snapshotSender);
  };
  everywhere(t, fetchIt, ({ disk, source, snapshotSender }, prng, about) => {
    if (indexAtStart(disk, t) < NEW) resumed += fetch(disk, source, snapshotSender);
    disk.media.losePower(prng);
    const index = indexAtStart(disk, t);
    if (index !== NEW) t.fail(`${about}: the snapshot that was fetched is gone, ${index} is there`);
  });
  t.ok(resumed > 17 * POWER_SEEDS, `${resumed} chunks were there already`);
  t.end();
});

t.test('a snapshot that is published again at its index is never missing', (t) => {
  let gone = 0;
  const again = ({ disk }: Room): void => makeSnapshot(disk, OLD);
  everywhere(t, again, ({ disk }, prng, about) => {
    const before = indexAtStart(disk, t);
    disk.media.losePower(prng);
    if (before === OLD && indexAtStart(disk, t) === OLD) return;
    gone += 1;
    t.comment(`${about}: no snapshot is left`);
  });
  t.equal(gone, 0, 'moments without a snapshot');
  t.end();
});
