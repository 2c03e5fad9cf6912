/** Followers that relay all the TLS connections that they may. The nodes have their real timers. */
import { readFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { RELAYS_MAX } from '../../../src/replica/limits.js';
import { Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { Wire } from '../../cluster/security/wire.js';

/** The relays of one term are closed while those of the next are opened. */
const PER_FOLLOWER = RELAYS_MAX - 48;
const PAUSE_MS = 2_000;
const PATIENCE_MS = 180_000;

t.setTimeout(0);
const options = { nodes: 3, tls: 'required', hasSteadyLeader: false } as const;
const cluster = await Cluster.start({ test: t, ...options });
const ca = readFileSync(`${cluster.certsDirectory}/ca.crt`, 'utf8');
// The callers stand for other machines, so they must not take the nodes' time.
setPriority(19);

class Fleet {
  private readonly wires = new Set<Wire>();
  private readonly served = new Set<Wire>();
  private isOver = false;
  private requests = 0;
  private dialling = 0;

  /** Resolves when every caller of these nodes is served by the leader. */
  static async through(nodeIds: readonly number[]): Promise<Fleet> {
    const fleet = new Fleet(nodeIds.length * PER_FOLLOWER);
    for (let at = 0; at < fleet.size; at += 1) void fleet.run(nodeIds[at % nodeIds.length]!, at);
    await fleet.isBusy();
    return fleet;
  }

  constructor(readonly size: number) {}

  async isBusy(): Promise<void> {
    await waitFor('all callers', () => this.served.size === this.size, PATIENCE_MS);
    await sleep(3 * PAUSE_MS);
  }

  close(): void {
    this.isOver = true;
    for (const wire of this.wires) wire.close();
  }

  private async run(nodeId: number, at: number): Promise<void> {
    while (!this.isOver) {
      await sleep(Math.random() * PAUSE_MS);
      if (this.dialling === 64 || this.isOver) continue;
      const wire = Wire.tcp(cluster.endpoint(nodeId), ca);
      this.wires.add(wire);
      this.dialling += 1;
      await wire.hello(null);
      const isRelayed = (await wire.call(operationOf(Commands.Relay, {}))).code === ErrorCode.Ok;
      const isOpen = isRelayed && (await wire.hello(null)).code === ErrorCode.Ok;
      this.dialling -= 1;
      if (isOpen) await this.work(wire, at);
      wire.close();
      this.wires.delete(wire);
    }
  }

  private async work(wire: Wire, at: number): Promise<void> {
    this.served.add(wire);
    for (let code = 0; code !== ErrorCode.NotLeader && !wire.isClosed; await sleep(PAUSE_MS)) {
      const head = { request: `request-${this.requests++}` };
      const acquire = operationOf(Commands.Acquire, { name: `lock-${at}`, ttlMs: 1_000 }, head);
      ({ code } = await wire.call(acquire));
      wire.replies.length = 0;
    }
    this.served.delete(wire);
  }
}

async function leadership(): Promise<{ leaderId: number; followerIds: number[]; term: number }> {
  const leaderId = await cluster.leader();
  const followerIds = cluster.nodeIds.filter((nodeId) => nodeId !== leaderId);
  return { leaderId, followerIds, term: (await cluster.status(leaderId)).term };
}

t.test('they all close at once, without an election', { timeout: 0 }, async (t) => {
  const { followerIds, term } = await leadership();
  const fleet = await Fleet.through(followerIds);
  t.equal((await leadership()).term, term, 'while they open and work');
  fleet.close();
  await sleep(5_000);
  t.equal((await leadership()).term, term, 'when they close');
});

t.test('a transfer takes one election', { timeout: 0 }, async (t) => {
  const { leaderId, followerIds } = await leadership();
  const fleet = await Fleet.through(followerIds);
  t.teardown(() => fleet.close());
  const { term } = await leadership();
  const operator = Wire.tcp(cluster.endpoint(leaderId), ca);
  t.teardown(operator.close);
  await operator.hello(null);
  await operator.call(operationOf(Commands.Transfer, { nodeId: followerIds[0]! }));
  await sleep(2 * PAUSE_MS);
  await fleet.isBusy();
  t.equal((await leadership()).term, term + 1);
});
