/**
 * Every node follows the waits of one session, under crashes, partitions and snapshots. A watcher
 * must get the result of each wait that ends while it follows, or else be told that it has ended.
 */
import t from 'tap';
import { Connection } from '../../src/replica/connections/connection.js';
import { Commands } from '../../src/schema/commands.js';
import { ErrorCode } from '../../src/schema/errors.js';
import { operationOf } from '../../src/wire/client/encode.js';
import { FRAME_HEADER_BYTES, frameBytesAt } from '../../src/wire/client/frame.js';
import { decodeReplies } from '../../src/wire/client/reply-decoder.js';
import { operationsOf } from './checkers/logged-operation.js';
import { SimClient } from './sim-client.js';
import { SimCluster, type SimNode } from './sim-cluster.js';
import { World } from './world.js';

const US_PER_MS = 1_000;
const SEEDS = 3;
const ROUNDS = 180;

/** One watcher. It must hear of the entries after `from`, and up to `upTo`. */
class Follower {
  readonly heard: string[] = [];
  readonly from: number;
  upTo: number;
  isOver = false;
  private readonly life: number;
  private readonly ended: string[] = [];

  constructor(
    private readonly node: SimNode,
    session: Uint8Array,
  ) {
    const ignore = () => undefined;
    const transport = { backlogBytes: 0, close: ignore, pauseReading: ignore };
    const flush = () => this.read(connection);
    const connection = new Connection(0, 1, { ...transport, resumeReading: ignore, flush }, 'http');
    connection.hasHandshake = true;
    node.replica!.connectionOpened(connection);
    const onEnd = (place: number, id: string | number) => this.ended.push(`${place} ${id}`);
    node.replica!.waitWatchers.add(session, { connection, correlation: 1, onEnd });
    this.life = node.life;
    this.from = node.parts!.appliedIndex;
    this.upTo = this.from;
  }

  look(): void {
    this.isOver ||= this.node.replica === null || this.node.life !== this.life;
    if (!this.isOver) this.upTo = this.node.parts!.appliedIndex;
  }

  private read(connection: Connection): void {
    connection.sealFrame();
    const bytes = connection.out.take();
    for (let at = 0, end = 0; at < bytes.length; at = end) {
      end = at + frameBytesAt(bytes, at, bytes.length);
      for (const { correlation, code } of decodeReplies(bytes, at + FRAME_HEADER_BYTES, end)!) {
        if (correlation === 0) this.isOver = true;
        else if (!this.isOver) this.heard.push(`${this.ended.shift()} ${code}`);
      }
    }
  }
}

function runSeed(seed: number) {
  const world = new World(seed);
  const compaction = { entries: 20, logBytes: 1 << 20, tailEntries: 1 };
  const cluster = new SimCluster(world, { nodes: 3, compaction, segmentBytesMax: 1_024 });
  const client = new SimClient(cluster, 1);
  const pass = (ms: number) => world.run(world.nowUs + ms * US_PER_MS);
  world.run(10_000 * US_PER_MS, () => cluster.serving() !== undefined);
  client.connect(cluster.serving()!);
  const opening = client.send(operationOf(Commands.SessionOpen, { ttlMs: 3e6 }, { request: 's' }));
  pass(500);
  const [session, secret] = client.replyTo(opening)!.slice(4) as [Uint8Array, Uint8Array];
  const followers = new Map<SimNode, Follower[]>(cluster.nodes.map((node) => [node, []]));
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const [node, all] of followers) {
      all.at(-1)?.look();
      if (node.replica !== null && all.at(-1)?.isOver !== false)
        all.push(new Follower(node, session));
    }
    const leader = cluster.serving();
    if (leader !== undefined && (!client.isConnected || client.nodeId !== leader.nodeId)) {
      client.connect(leader);
      client.send(operationOf(Commands.SessionAttach, { session, secret }));
      pass(50);
    }
    // The requests of odd rounds have no session, and no watcher may hear of them.
    // Every other one in the session has a sequence.
    const idOf = (at: number) => (at % 4 === 2 ? (at + 2) / 4 : `${at}`);
    const head = { request: idOf(round), session: round % 2 === 0 ? session : null };
    const terms = { name: 'lock', ttlMs: 1_000, waitMs: world.between(1, 1_500) };
    client.send(operationOf(Commands.Acquire, terms, head));
    const cancel = operationOf(
      Commands.Cancel,
      { target: idOf(round - 2) },
      { session: head.session },
    );
    if (world.chance(0.2)) client.send(cancel);
    disturb(cluster, round);
    pass(100);
  }
  return { cluster, followers: [...followers.values()].flat() };
}

function disturb(cluster: SimCluster, round: number): void {
  const node = cluster.node(cluster.world.between(1, 3));
  if (round % 60 === 10 && cluster.world.chance(0.3)) cluster.crash(node);
  else if (round % 60 === 10) {
    for (const { nodeId } of cluster.nodes) {
      cluster.network.cutLink(node.nodeId, nodeId);
      cluster.network.cutLink(nodeId, node.nodeId);
    }
  } else if (round % 60 === 50) {
    cluster.network.heal();
    for (const each of cluster.nodes) cluster.start(each);
  }
}

/** The ends of the session's waits, with the index of their entries, from the agreed log. */
function endsOf({ ledger }: SimCluster): { index: number; text: string }[] {
  const ids = new Map<number, string>();
  return ledger.entries.flatMap(({ index, data, outcomes, completions }) => {
    operationsOf(data).forEach(({ fields }, at) => {
      const outcome = outcomes[at];
      if (outcome?.code === ErrorCode.Queued && fields[2])
        ids.set(outcome.revision, `${fields[1]}`);
    });
    return completions
      .filter(({ place }) => ids.has(place))
      .map(({ place, outcome }) => ({ index, text: `${place} ${ids.get(place)} ${outcome.code}` }));
  });
}

t.test('a watcher hears of each end of its session’s waits once, in order', async (t) => {
  const codes = new Set<string | undefined>();
  let fetched = 0;
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { cluster, followers } = runSeed(seed);
    const ends = endsOf(cluster);
    for (const { from, upTo, heard } of followers) {
      const later = ends.filter(({ index }) => index > from);
      const count = Math.max(heard.length, later.filter(({ index }) => index <= upTo).length);
      const expected = later.slice(0, count).map(({ text }) => text);
      t.strictSame(heard, expected, `seed ${seed}, from entry ${from}`);
      for (const text of heard) codes.add(text.split(' ')[2]);
    }
    fetched += cluster.counts.fetched;
  }
  const { Ok, WaitTimeout, Cancelled } = ErrorCode;
  t.strictSame(codes, new Set([Ok, WaitTimeout, Cancelled].map(String)));
  t.ok(fetched > 0, `${fetched} snapshots were installed`);
});
