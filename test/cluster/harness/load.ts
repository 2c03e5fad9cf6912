/**
 * Callers that acquire and release in a loop while a test changes the cluster. Counts grants and
 * checks that each lock's tokens increase.
 */
import type { Client } from '../../../src/client/index.js';
import { isFull, pass, sized } from '../acceptance/size.js';

const CALLERS = sized(2, 4);
const TTL_MS = 600_000;
/** Between two rounds in the quick size, so that the load does not take a whole core. */
const PAUSE_MS = 50;

export class Load {
  grants = 0;
  private isOver = false;
  private readonly done: Promise<void>[] = [];

  /** @param deadlineMs for each acquire; must exceed the longest time without a leader */
  constructor(
    private readonly client: Client,
    private readonly deadlineMs: number,
    callers = CALLERS,
    stem = 'load',
  ) {
    for (let caller = 0; caller < callers; caller += 1)
      this.done.push(this.run(`${stem}/${caller}`));
  }

  /** Rejects with the first failure of a caller. */
  async end(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.done);
  }

  private async run(name: string): Promise<void> {
    let last = 0;
    while (!this.isOver) {
      const options = { ttlMs: TTL_MS, deadlineMs: this.deadlineMs };
      const lease = await this.client.acquire(name, options);
      if (lease.token <= last) throw new Error(`token ${lease.token} of ${name} after ${last}`);
      last = lease.token;
      this.grants += 1;
      await lease.release();
      if (!isFull) await pass(PAUSE_MS);
    }
  }
}
