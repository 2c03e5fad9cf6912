/** A member whose compaction lags slows new work, but no renewal, until it has caught up. */
import t from 'tap';
import { LAG_REPORT_MS_MAX, THROTTLE_BYTES_PER_S_LEAST } from '../../../src/replica/limits.js';
import { Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const SECOND_US = 1_000_000;
const metadata = new Uint8Array(1_000);

/** The snapshot of the leader or of a follower never ends, and that node's lag is the greatest. */
function stuck(role: 'leader' | 'follower') {
  const world = new World(3);
  const compaction = { entries: 1e9, logBytes: 20_000, tailEntries: 1 };
  const cluster = new SimCluster(world, { nodes: 3, compaction });
  world.run(10 * SECOND_US, () => cluster.serving() !== undefined);
  const leader = cluster.serving()!;
  const slow = cluster.nodes.find((node) => (node === leader) === (role === 'leader')) as SimNode;
  const urgencies: boolean[] = [];
  const snapshots = slow.snapshots!;
  const make = snapshots.make.bind(snapshots);
  let finish = (): void => undefined;
  Object.assign(snapshots, {
    make: (index: number, _live: unknown, isUrgent: boolean): void => {
      finish = () => make(index, null);
      if (urgencies.push(isUrgent) > 1) finish();
    },
  });
  const client = new SimClient(cluster, 1);
  client.connect(leader);
  let count = 0;
  const acquire = (): number => {
    const name = `n${count++}`;
    return client.send(operationOf(Commands.Acquire, { name, metadata }, { request: name }));
  };
  const answer = (correlation: number) => {
    world.run(world.nowUs + 5 * SECOND_US, () => client.replyTo(correlation) !== undefined);
    return client.replyTo(correlation)!;
  };
  const pass = (us: number) => world.run(world.nowUs + us);
  /** Sends the acquires at once, and returns how many were refused. */
  const burst = (acquires: number): number =>
    Array.from({ length: acquires }, acquire).filter((at) => answer(at)[1] === ErrorCode.Overloaded)
      .length;
  for (let i = 0; i < 80; i += 1) answer(acquire());
  pass(SECOND_US);
  const catchUp = () => finish();
  return { world, cluster, slow, client, acquire, answer, pass, burst, catchUp, urgencies };
}

for (const role of ['leader', 'follower'] as const) {
  t.test(`a ${role} that lags slows a caller to the rate, and refuses it nothing`, async (t) => {
    const { world, burst } = stuck(role);
    const fromUs = world.nowUs;
    for (let round = 0; round < 10; round += 1) t.equal(burst(30), 0);
    const bytesPerS = (300 * metadata.length * SECOND_US) / (world.nowUs - fromUs);
    t.ok(bytesPerS <= THROTTLE_BYTES_PER_S_LEAST, `${bytesPerS} bytes a second`);
  });

  t.test(`a ${role} that lags has a flood refused, until it has caught up`, async (t) => {
    const { burst, catchUp, pass, slow, urgencies } = stuck(role);
    const admitted = 400 - burst(400);
    t.ok(admitted > 0 && admitted * metadata.length <= THROTTLE_BYTES_PER_S_LEAST, `${admitted}`);
    // Entries for a follower may be deferred. They would make its next snapshot lag too.
    pass(SECOND_US);
    catchUp();
    pass(2 * SECOND_US);
    t.equal(burst(400), 0);
    t.equal(slow.replica!.status().counters['snapshots_lagging'], 1);
    t.strictSame(urgencies.slice(0, 2), [false, true], 'the next snapshot does not yield the CPU');
  });
}

t.test('a renewal does not wait for a throttled batch', async (t) => {
  const { world, client, acquire, answer, pass } = stuck('follower');
  const lease = answer(acquire())[4] as Uint8Array;
  const last = Array.from({ length: 100 }, acquire).at(-1)!;
  pass(50_000);
  t.equal(client.replyTo(last), undefined, 'the batch waits');
  const sentUs = world.nowUs;
  t.equal(answer(client.send(operationOf(Commands.Renew, { lease })))[1], ErrorCode.Ok);
  t.ok(world.nowUs - sentUs < 50_000, `after ${world.nowUs - sentUs} µs`);
});

t.test('a member that lagged and has stopped slows nobody', async (t) => {
  const { cluster, slow, pass, burst } = stuck('follower');
  cluster.crash(slow);
  pass(LAG_REPORT_MS_MAX * 1_000 + SECOND_US);
  t.equal(burst(400), 0);
});
