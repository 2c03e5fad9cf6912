/** Callers that do not behave like the shipped client stay within their rights and their quotas. */
import t from 'tap';
import { Connection } from '../../../src/replica/connections/connection.js';
import type { Transport } from '../../../src/replica/ports.js';
import { CommandKind, Commands } from '../../../src/schema/commands.js';
import type { CommandRow } from '../../../src/schema/define.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { type Reply, SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { hashOf, unixMsAt } from '../../sim/sim-security.js';
import { World } from '../../sim/world.js';
import { packOurs } from '../wire/oracle.js';

const SECOND_US = 1_000_000;
const WHY = { actor: 'ops', reason: 'test' };

/** A cluster with authentication on. `alice` may lock and disable under `a/`. */
class Scene {
  readonly world = new World(3);
  readonly cluster = new SimCluster(this.world, { nodes: 3 });
  readonly leader: SimNode;
  private readonly root: SimClient;
  private requests = 0;

  constructor() {
    this.world.run(10 * SECOND_US, () => this.cluster.serving() !== undefined);
    this.advance();
    this.leader = this.cluster.serving()!;
    this.root = this.connect('root');
    this.change(Commands.RoleGrant, { subject: 'a', verbs: 'lock,disable', rulePrefix: 'a/' });
    for (const [subject, roles] of Object.entries({ root: 'admin', alice: 'a' })) {
      this.change(Commands.PrincipalSet, { subject, roles });
      this.addToken(subject, subject);
    }
    this.change(Commands.AuthEnable, {});
  }

  get state() {
    return this.leader.replica!['state'];
  }

  advance(): void {
    this.world.run(this.world.nowUs + SECOND_US / 10);
  }

  connect(token: string | null): SimClient {
    const client = new SimClient(this.cluster, 1);
    client.token = token;
    client.connect(this.leader);
    return client;
  }

  call(client: SimClient, operation: readonly unknown[]): Reply {
    const correlation = client.send(operation);
    this.world.run(this.world.nowUs + SECOND_US, () => client.replyTo(correlation) !== undefined);
    return client.replyTo(correlation)!;
  }

  operation(row: CommandRow, fields: object) {
    this.requests += 1;
    return operationOf(row, { ...fields, ...WHY } as never, { request: `r${this.requests}` });
  }

  change(row: CommandRow, fields: object): void {
    const reply = this.call(this.root, this.operation(row, fields));
    if (reply[1] !== ErrorCode.Ok) throw new Error(`${row.name}: ${reply}`);
  }

  addToken(subject: string, token: string, expiresAt: number | null = null): void {
    const tokenHash = Buffer.from(hashOf(token), 'hex');
    this.change(Commands.TokenAdd, { subject, tokenHash, expiresAt });
  }
}

t.test('a prefix that is wider than the grant cannot be disabled', async (t) => {
  const scene = new Scene();
  const alice = scene.connect('alice');
  const codeOf = (prefix: string) =>
    scene.call(alice, scene.operation(Commands.Disable, { prefix }))[1];
  const { Forbidden, Ok } = ErrorCode;
  t.strictSame(['', 'a', 'a/'].map(codeOf), [Forbidden, Forbidden, Ok]);
});

t.test('a hello behind a refused one does not open the closed connection', async (t) => {
  const scene = new Scene();
  scene.change(Commands.QuotaSet, { scope: 'principal', subject: 'alice', leasesMax: 0 });
  scene.change(Commands.RoleGrant, { subject: 'a', verbs: 'watch' });
  const replica = scene.leader.replica!;
  // A WebSocket of uWS reports its end before `close` returns.
  const close = (): void => {
    connection.closed = true;
    replica.connectionClosed(connection);
  };
  const transport = { close, flush: () => undefined, backlogBytes: 0 } as Transport;
  const connection = new Connection(9, 1, transport, 'test');
  replica.connectionOpened(connection);
  const requests = [
    ...['wrong', 'alice'].map((token) => [CommandKind.Hello, 1, 'test', token]),
    scene.operation(Commands.Acquire, { name: 'a/1' }),
    [CommandKind.Watch, 'a/1'],
  ];
  const frame = packOurs([1, 0, ...requests.map((request, at) => [at + 1, 1_000, request])]);
  replica.receive(connection, frame, 0, frame.length);
  const watches = scene.state.watches.count;
  scene.advance();
  t.equal(scene.state.machine.counts.leases, 0, 'no lease beyond the quota');
  t.equal(watches, 0, 'no watch without a connection');
});

t.test('anonymous callers with a role do not make a node review its connections', async (t) => {
  const scene = new Scene();
  scene.change(Commands.AuthEnable, { roles: 'a' });
  const { identities } = scene.state.access;
  const anonymous = scene.connect(null);
  const [, code, , , lease] = scene.call(
    anonymous,
    scene.operation(Commands.Acquire, { name: 'a/' }),
  );
  t.equal(code, ErrorCode.Ok);
  t.equal(scene.call(anonymous, scene.operation(Commands.Release, { lease }))[1], ErrorCode.Ok);
  t.ok(scene.state.access.identities === identities, 'the identities were not resolved again');
});

t.test('a change leaves the connections alone that it does not concern', async (t) => {
  const scene = new Scene();
  scene.connect('alice');
  scene.advance();
  const [root, alice] = [...scene.state.connections] as [Connection, Connection];
  const [rootBefore, aliceBefore] = [{ ...root }, { ...alice }];
  scene.change(Commands.RoleGrant, { subject: 'a', verbs: 'watch' });
  t.ok(root.identity === rootBefore.identity && root.accounts === rootBefore.accounts);
  t.ok(alice.identity !== aliceBefore.identity && alice.identity.rights.has('watch'));
});

t.test('a token that expires while the node stalls is refused afterwards', async (t) => {
  const scene = new Scene();
  const { world, cluster, leader } = scene;
  scene.addToken('alice', 'brief', unixMsAt(world.nowUs) + 150);
  const alice = scene.connect('brief');
  scene.advance();
  cluster.pause(leader);
  scene.advance();
  const sent = alice.send(scene.operation(Commands.Acquire, { name: 'a/1' }));
  world.run(world.nowUs + 1_000);
  cluster.resume(leader);
  scene.advance();
  t.equal(alice.replyTo(sent)?.[1], ErrorCode.Unauthenticated);
});

t.test('retries cannot store acknowledgements beyond a quota of results', async (t) => {
  const scene = new Scene();
  scene.change(Commands.QuotaSet, { scope: 'principal', subject: 'alice', resultsMax: 2 });
  const alice = scene.connect('alice');
  const session = scene.call(alice, scene.operation(Commands.SessionOpen, {}))[4];
  const acquire = (sequence: number, acknowledged: number[] | null = null): number =>
    scene.call(alice, [CommandKind.Acquire, sequence, session, acknowledged, null, 'a/1'])[1];
  t.strictSame([acquire(1), acquire(2)], [ErrorCode.Ok, ErrorCode.Limit]);

  // Sequence 2 stays open, so the session would have to remember each of these.
  const behindGap = Array.from({ length: 64 }, (_, at) => at + 3);
  t.equal(acquire(1, [0, ...behindGap]), ErrorCode.Overloaded, 'a retry is told to come again');
  t.equal(acquire(100, [1, ...behindGap]), ErrorCode.Limit, 'although it frees a result');
  t.equal(scene.state.machine.usage.sessionResults, 1);
  t.equal(acquire(1, [0, 2, 3]), ErrorCode.Ok, 'refused requests can be acknowledged');
  t.equal(acquire(4, [1, 5]), ErrorCode.LockBusy, 'also by the request that closes the gap');
  t.equal(scene.state.machine.usage.sessionResults, 1);
});
