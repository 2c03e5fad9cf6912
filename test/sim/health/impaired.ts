/** A simulated cluster whose nodes can be impaired in every way, and the steps of an operator. */
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode, OutcomeCode } from '../../../src/schema/errors.js';
import { MembersAction } from '../../../src/schema/events.js';
import { StoredEnvironment } from '../devices/media.js';
import { type Reply, SimClient } from '../sim-client.js';
import { SimCluster, type SimNode } from '../sim-cluster.js';
import { World } from '../world.js';

const SECOND_US = 1_000_000;
const RETRIED: readonly number[] = [
  ErrorCode.NotLeader,
  ErrorCode.NoQuorum,
  ErrorCode.Overloaded,
  ErrorCode.UnknownOutcome,
];
/** The command's first attempt has this deadline, whatever its timeout is. */
const ATTEMPT_S = 2.1;
const COMPACTION = { entries: 40, logBytes: 1 << 20, tailEntries: 1 };

export const KINDS = [
  'down',
  'cut',
  'link',
  'slow',
  'hung',
  'low',
  'reverted',
  'fetching',
] as const;
export type Kind = (typeof KINDS)[number];

export class Impaired {
  readonly world: World;
  readonly cluster: SimCluster;
  private calls = 0;

  /** Two further nodes can be added. A lease makes the leader write five times a second. */
  constructor(seed: number, size: number, keepsLog = false) {
    this.world = new World(seed);
    const log = keepsLog ? {} : { compaction: COMPACTION, segmentBytesMax: 700 };
    this.cluster = new SimCluster(this.world, { nodes: size, spares: 2, ...log });
    this.grants(10, 600_000);
    this.pass(0.5);
  }

  get leader(): SimNode {
    return this.cluster.serving()!;
  }

  get followers(): SimNode[] {
    return this.cluster.nodes.filter((node) => node.replica !== null && node !== this.leader);
  }

  pass(seconds: number, isDone?: () => boolean): void {
    this.world.run(this.world.nowUs + seconds * SECOND_US, isDone);
  }

  /** Whether a grant takes at most half a second, at some time within these seconds. */
  grants(seconds = 4, ttlMs = 1_000): boolean {
    for (const endUs = this.world.nowUs + seconds * SECOND_US; this.world.nowUs < endUs; ) {
      const name = `lock-${this.calls++}`;
      const reply = this.send([CommandKind.Acquire, name, null, null, null, name, ttlMs], 0.5);
      if (reply?.[1] === OutcomeCode.Ok) return true;
      this.pass(0.1);
    }
    return false;
  }

  /** Repeats the request as the command does. Gives its last reply. */
  change(action: MembersAction, node: SimNode, seconds = 40): Reply | undefined {
    const place = `sim:${node.nodeId}`;
    const isAdded = action === MembersAction.Added;
    if (isAdded) this.cluster.renew(node);
    const who = isAdded ? [node.diskId, place, place, null] : [null, null, null, null];
    const request = [CommandKind.Member, action, node.nodeId, ...who, 'test', 'a test'];
    let reply: Reply | undefined;
    for (const endUs = this.world.nowUs + seconds * SECOND_US; this.world.nowUs < endUs; ) {
      reply = this.send(request, ATTEMPT_S);
      if (reply !== undefined && !RETRIED.includes(reply[1])) break;
      this.pass(0.2);
    }
    return reply;
  }

  transfer(to: SimNode): void {
    this.send([CommandKind.Transfer, to.nodeId], 0.01);
    this.pass(5, () => this.cluster.serving() === to);
  }

  impair(node: SimNode, kind: Kind): void {
    const { cluster, world } = this;
    const { network } = cluster;
    const others = cluster.nodes.filter((each) => each !== node && each.standing !== null);
    if (kind === 'down') cluster.crash(node);
    else if (kind === 'low') node.freeMib = 100;
    else if (kind === 'slow') node.disk.fsyncUs = [3 * SECOND_US, 7 * SECOND_US];
    else if (kind === 'hung') Object.assign(node.disk, { isHeld: true, silenceUsMax: Infinity });
    else if (kind === 'reverted') this.revertTogether([node], 1);
    else if (kind === 'fetching') this.leaveBehind(node);
    else if (kind === 'link') network.cutLink(node.nodeId, others[world.prng.below(2)]!.nodeId);
    else {
      for (const { nodeId } of others) network.cutLink(node.nodeId, nodeId);
      for (const { nodeId } of others) network.cutLink(nodeId, node.nodeId);
    }
  }

  /** One attempt. */
  send(request: readonly unknown[], seconds: number): Reply | undefined {
    const client = new SimClient(this.cluster, 1);
    const leader = this.cluster.serving();
    if (leader === undefined) return undefined;
    client.connect(leader);
    const asked = client.send(request, seconds * 1_000);
    this.pass(seconds, () => client.replyTo(asked) !== undefined);
    client.disconnect();
    return client.replyTo(asked);
  }

  /** Puts these nodes back by some seconds. `meanwhile` runs while they are down. */
  revertTogether(nodes: readonly SimNode[], seconds: number, meanwhile?: () => void): void {
    const copies = nodes.map(({ disk: { media } }) => {
      const { environments, files } = media;
      const old = [...environments].map(([place, { values }]) => [place, new Map(values)] as const);
      return { environments, files, old, backup: files.backup() };
    });
    this.pass(seconds);
    for (const node of nodes) this.cluster.crash(node, false);
    meanwhile?.();
    for (const { environments, files, old, backup } of copies) {
      environments.clear();
      for (const [place, values] of old) {
        environments.set(place, Object.assign(new StoredEnvironment(), { values }));
      }
      files.restore(backup);
    }
    for (const node of nodes) this.cluster.start(node);
  }

  /** The node needs a snapshot, whose chunks never arrive. */
  private leaveBehind(node: SimNode): void {
    const { network } = this.cluster;
    this.cluster.crash(node, false);
    for (let count = 0; count < 3 * COMPACTION.entries && this.grants(1); ) count += 1;
    this.pass(1);
    const carry = network.carry.bind(network);
    network.carry = (from, ...rest) => void (from === node.nodeId || carry(from, ...rest));
    this.cluster.start(node);
  }
}
