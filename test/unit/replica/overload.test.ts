/** Under overload the commands of high priority have a reserve, and no others. */
import t from 'tap';
import { PENDING_REQUESTS_MAX } from '../../../src/limits.js';
import { SHED_PENDING_LEAST } from '../../../src/replica/limits.js';
import { Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const SECOND_US = 1_000_000;

t.test('a full leader still closes a session and obeys an operator', async (t) => {
  const world = new World(3);
  const cluster = new SimCluster(world, {});
  world.run(10 * SECOND_US, () => cluster.serving() !== undefined);
  const leader = cluster.serving()!;
  const client = new SimClient(cluster, 1);
  client.connect(leader);
  const call = (operation: readonly unknown[]) => {
    const correlation = client.send(operation);
    world.run(world.nowUs + SECOND_US, () => client.replyTo(correlation) !== undefined);
    return client.replyTo(correlation)!;
  };
  const session = call(operationOf(Commands.SessionOpen, {}, { request: 'open' }))[4] as Uint8Array;

  leader.replica!['state'].pending.operations += PENDING_REQUESTS_MAX;
  const acquire = operationOf(Commands.Acquire, { name: 'a' }, { request: 'acquire' });
  t.equal(call(acquire)[1], ErrorCode.Overloaded);
  const rule = { name: 'a', actor: 'ops', reason: 'overload' };
  t.equal(call(operationOf(Commands.Disable, rule, { request: 'disable' }))[1], ErrorCode.Ok);
  t.equal(call(operationOf(Commands.SessionClose, {}, { session }))[1], ErrorCode.Ok);
});

t.test('a leader whose commits take seconds refuses new work early, but no renewal', async (t) => {
  const world = new World(3);
  const cluster = new SimCluster(world, { nodes: 3 });
  world.run(10 * SECOND_US, () => cluster.serving() !== undefined);
  const leader = cluster.serving()!;
  const client = new SimClient(cluster, 1);
  client.connect(leader);
  const pass = (us: number) => world.run(world.nowUs + us);
  const acquire = (name: string) =>
    client.send(operationOf(Commands.Acquire, { name }, { request: name }));
  const held = acquire('held');
  pass(SECOND_US);
  const lease = client.replyTo(held)![4] as Uint8Array;

  const followers = cluster.nodes.filter((node) => node !== leader);
  for (const node of followers) cluster.keepBusy(node);
  const { pending } = leader.replica!['state'];
  pending.operations += 2 * SHED_PENDING_LEAST;
  const early = acquire('early');
  pass(1.5 * SECOND_US);
  const late = acquire('late');
  const renewal = client.send(operationOf(Commands.Renew, { lease }));
  pass(0.1 * SECOND_US);
  for (const node of followers) cluster.resume(node);
  pass(5 * SECOND_US);
  const after = acquire('after');
  pass(SECOND_US);
  t.strictSame(
    [early, late, renewal, after].map((correlation) => client.replyTo(correlation)?.[1]),
    [ErrorCode.Ok, ErrorCode.Overloaded, ErrorCode.Ok, ErrorCode.Ok],
  );
  t.equal(leader.replica!.status().counters['shed_operations'], 1);
});
