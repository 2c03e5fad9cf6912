/** When the feature level rises, and what is refused until then. */

import t from 'tap';
import {
  CommandKind,
  Commands,
  FEATURE_LEVEL_FLOOR,
  FEATURE_LEVEL_MAX,
} from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { MembersAction } from '../../../src/schema/events.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';
import { belowLevel } from './real-refusals.js';

const SECOND_US = 1_000_000;
const SAID = [null, null, null, null, 'ops', 'why'];

/** Five nodes of the last release, one of which leads. */
function begin(seed: number): { cluster: SimCluster; leader: SimNode; pass: () => void } {
  const world = new World(seed);
  const cluster = new SimCluster(world, { upgrades: true });
  world.run(10 * SECOND_US, () => cluster.serving() !== undefined);
  const pass = (): void => {
    world.run(world.nowUs + SECOND_US);
  };
  return { cluster, leader: cluster.serving() as SimNode, pass };
}

function levelsOf({ nodes }: SimCluster): (number | undefined)[] {
  return nodes.map(({ replica }) => replica?.featureLevel);
}

function upgrade(cluster: SimCluster, node: SimNode): void {
  cluster.crash(node, false);
  cluster.start(node);
}

t.test('the level rises when the last member announces it, and never before', async (t) => {
  const { cluster, leader, pass } = begin(3);
  const others = cluster.nodes.filter((node) => node !== leader);
  for (const node of others) {
    upgrade(cluster, node);
    pass();
    t.same(
      levelsOf(cluster),
      new Array(5).fill(FEATURE_LEVEL_FLOOR),
      `node ${node.nodeId} knows more`,
    );
  }
  const digests = cluster.nodes.map(({ replica }) => replica?.status().digest);
  t.equal(new Set(digests).size, 1);
  cluster.crash(leader, false);
  pass();
  pass();
  t.same(
    new Set(levelsOf(cluster)),
    new Set([FEATURE_LEVEL_FLOOR, undefined]),
    'who is not heard may know less',
  );
  cluster.start(leader);
  pass();
  pass();
  t.same(levelsOf(cluster), new Array(5).fill(FEATURE_LEVEL_MAX));
  t.same(cluster.problems, []);
  cluster.close();
});

t.test('what needs a higher level is refused before the log, with the level', async (t) => {
  const { level } = Commands.PolicySet;
  const node = belowLevel(level);
  const logged = node.log.length;
  const held = `needs feature level ${level}; the cluster is at ${level - 1}, held by node 1`;
  const command = node.ask(Commands.PolicySet, { subject: 'p/' });
  t.strictSame(
    [command.code, command.message],
    [ErrorCode.UnsupportedVersion, `policy_set ${held}`],
  );
  const field = node.root.call(node.acquire('a', { owner: 'me' }));
  t.strictSame([field.code, field.message], [ErrorCode.UnsupportedVersion, `owner ${held}`]);
  t.equal(node.log.length, logged, 'nothing was logged');
});

t.test('the election raises the level to the floor, although a member is down', async (t) => {
  const world = new World(4);
  const cluster = new SimCluster(world, { upgrades: true });
  cluster.crash(cluster.nodes[0]!);
  world.run(10 * SECOND_US, () => cluster.serving() !== undefined);
  t.equal(cluster.serving()?.replica?.featureLevel, FEATURE_LEVEL_FLOOR, 'from its first moment');
  world.run(world.nowUs + 3 * SECOND_US);
  t.same(new Set(levelsOf(cluster)), new Set([FEATURE_LEVEL_FLOOR, undefined]));
  cluster.close();
});

t.test('a member that is lost for ever can be removed, which raises the level', async (t) => {
  const { cluster, leader, pass } = begin(5);
  const [lost, ...others] = cluster.nodes.filter((node) => node !== leader) as [SimNode];
  cluster.crash(lost);
  for (const node of [...others, leader]) upgrade(cluster, node);
  pass();
  pass();
  const client = new SimClient(cluster, 1);
  client.connect(cluster.serving() as SimNode);
  pass();
  const ask = (action: MembersAction, nodeId: number, words: readonly unknown[]): unknown => {
    const correlation = client.send([CommandKind.Member, action, nodeId, ...words] as never);
    pass();
    return client.replyTo(correlation)?.[1];
  };
  const place = [new Uint8Array(16).fill(99), 'sim:6', 'sim:6', null, 'ops', 'why'];
  t.same(new Set(levelsOf(cluster)), new Set([FEATURE_LEVEL_FLOOR, undefined]));
  t.equal(ask(MembersAction.Added, lost.nodeId, place), ErrorCode.Conflict, 'it is in the way');
  t.equal(ask(MembersAction.Removed, lost.nodeId, SAID), 0);
  t.same(new Set(levelsOf(cluster)), new Set([FEATURE_LEVEL_MAX, undefined]));
  t.same(cluster.problems, []);
  cluster.close();
});
