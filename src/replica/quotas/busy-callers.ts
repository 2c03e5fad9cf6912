/**
 * Tells the callers that make most of the requests from the others, without a fixed threshold.
 *
 * A caller is busy if its count is at least a quarter of that of the average request's caller. For
 * example, beside one caller with 1,500 requests, that average is about 1,500 however many have
 * one each. Among 100 callers with 50 each it is 50, so all of them are busy.
 */
import { BUSY_CALLERS_MAX, QUIET_REQUESTS } from '../limits.js';

const BUSY_SHARE = 1 / 4;

export class BusyCallers<Key> {
  private readonly counts = new Map<Key, number>();
  private sum = 0;
  private squares = 0;
  private halvedUs = 0;

  /** Counts a request, and says whether its caller is busy. Counts halve every `halfLifeUs`. */
  count(key: Key, nowUs: number, halfLifeUs: number): boolean {
    const halvings = Math.floor((nowUs - this.halvedUs) / halfLifeUs);
    if (halvings > 0) this.scale(2 ** -halvings, nowUs);
    const before = this.counts.get(key) ?? 0;
    if (before === 0 && this.counts.size >= BUSY_CALLERS_MAX) return false;
    const count = before + 1;
    this.counts.set(key, count);
    this.sum += 1;
    this.squares += before + count;
    return count > QUIET_REQUESTS && count * this.sum >= BUSY_SHARE * this.squares;
  }

  private scale(factor: number, nowUs: number): void {
    [this.halvedUs, this.sum, this.squares] = [nowUs, 0, 0];
    for (const [key, before] of this.counts) {
      const count = Math.floor(before * factor);
      if (count === 0) this.counts.delete(key);
      else this.counts.set(key, count);
      this.sum += count;
      this.squares += count * count;
    }
  }
}
