/** Counts the open files of this process, without blocking a scrape or the event loop. */
import { readdir } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

/** A stuck disk can occupy all of libuv's threads. A scrape then gets the previous count. */
const COUNT_MS_MAX = 250;

export class OpenFileCount {
  private count: number | null = null;
  private counting: Promise<void> | null = null;

  /** The number of open files; null on a system without /dev/fd. */
  async read(): Promise<number | null> {
    this.counting ??= this.recount();
    await Promise.race([this.counting, delay(COUNT_MS_MAX, undefined, { ref: false })]);
    return this.count;
  }

  private async recount(): Promise<void> {
    const names = await readdir('/dev/fd').catch(() => null);
    // Subtract the descriptor that the listing itself had open.
    this.count = names && names.length - 1;
    this.counting = null;
  }
}
