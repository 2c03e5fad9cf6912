/**
 * A cluster of a release upgrades node by node and goes back, while clients of both versions
 * take turns on one lock and each keeps a lease.
 */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Test } from 'tap';
import * as Library from '../../../src/client/index.js';
import { buildOldCommit, testWithOldBuild } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';

const LONG = { ttlMs: 600_000, waitMs: 600_000, deadlineMs: 60_000 };
/** Faster turns only cause more snapshots, each of which starts a thread on every node. */
const TURN_MS = 100;

/** Clients that take one lock in turn until they are stopped, and note what they see. */
class Turns {
  readonly tokens: number[] = [];
  overlaps = 0;
  private holders = 0;
  private isOver = false;
  private readonly running: Promise<unknown>;

  constructor(clients: readonly Library.Client[]) {
    this.running = Promise.all(clients.map((client) => this.work(client)));
  }

  /** Waits until the lock has changed hands several times. */
  async more(): Promise<void> {
    const wanted = this.tokens.length + 4;
    await Promise.race([
      this.running,
      waitFor('turns', () => this.tokens.length >= wanted, 60_000),
    ]);
  }

  async stop(): Promise<void> {
    this.isOver = true;
    await this.running;
  }

  private async work(client: Library.Client): Promise<void> {
    while (!this.isOver) {
      await client.withLock('turns', LONG, async ({ token }) => {
        if (++this.holders > 1) this.overlaps += 1;
        this.tokens.push(token);
        await new Promise((resolve) => setTimeout(resolve, TURN_MS));
        this.holders -= 1;
      });
    }
  }
}

async function upgradeAndBack(t: Test, commit: string, level: number): Promise<void> {
  const build = buildOldCommit('whole', commit);
  const released: typeof Library = await import(
    pathToFileURL(path.join(build, 'src/client/index.js')).href
  );
  const upgraded = new Set<number>();
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    settings: { sessionTtlMsDefault: LONG.ttlMs },
    nodeArguments: () => ['--snapshot-entries', '64', '--feature-level-max', String(level)],
    nodeProgram: (nodeId) =>
      upgraded.has(nodeId) ? compiledFile('src/cli/main.ts') : path.join(build, 'src/cli/main.js'),
  });
  const options = { endpoints: cluster.endpoints, deadlineMs: LONG.deadlineMs };
  await using old = await released.connect(options);
  await using now = await Library.connect(options);
  const leases = [await old.acquire('old', LONG), await now.acquire('new', LONG)];
  // Tickets exist since version 0.4.0, which has level 11.
  const sent = level >= 11 ? await old.acquire('sent', { ...LONG, detachable: true }) : null;
  const ticket = await sent?.detach({ deadlineMs: LONG.deadlineMs });
  const turns = new Turns([old, now]);

  for (const isUpgrade of [true, false]) {
    for (const nodeId of cluster.nodeIds) {
      // A node kills itself if it is slow to stop, and the upgrade must survive that too.
      t.match(await cluster.terminate(nodeId), /^(status 0|SIGKILL)$/);
      if (isUpgrade) upgraded.add(nodeId);
      else upgraded.delete(nodeId);
      await cluster.restart(nodeId);
      await turns.more();
      for (const [client, name] of [[old, 'new'] as const, [now, 'old'] as const]) {
        await t.rejects(client.acquire(name, { ...LONG, waitMs: 0 }), { code: 'LOCK_BUSY' });
      }
      await cluster.settled();
    }
    if (isUpgrade && ticket !== undefined) {
      leases.push(await now.resume(ticket, { deadlineMs: LONG.deadlineMs }));
    }
  }

  await turns.stop();
  t.equal(turns.overlaps, 0);
  t.ok(
    turns.tokens.every((token, at) => at === 0 || token > turns.tokens[at - 1]!),
    `${turns.tokens.length} tokens rise`,
  );
  for (const lease of leases) await t.resolves(lease.renew({ deadlineMs: LONG.deadlineMs }));
}

/** Declares the test for the release with this commit and feature level. */
export function testRollingUpgrade(t: Test, commit: string, level: number): void {
  const name = `a rolling upgrade from ${commit.slice(0, 7)}, and back`;
  testWithOldBuild(t, name, (t) => upgradeAndBack(t, commit, level));
}
