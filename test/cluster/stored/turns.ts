/** The load during an upgrade. */
import type * as Library from '../../../src/client/index.js';
import { waitFor } from '../harness/wait-for.js';

export const LONG = { ttlMs: 600_000, waitMs: 600_000, deadlineMs: 60_000 };
/** Faster turns only cause more snapshots, each of which starts a thread on every node. */
const TURN_MS = 100;

/** Clients that take one lock in turn until they are stopped, and note what they see. */
export class Turns {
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
