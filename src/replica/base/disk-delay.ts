/**
 * Judges this node's disk by the age of an unfinished write. A follower applies entries before it
 * has stored them, so under light traffic nothing else shows that a commit would wait for it.
 *
 * It counts the capped ticks of Raft, so that a paused process is not taken for a slow disk.
 */
import { TICK_MS } from '../../limits.js';
import { DISK_LASTING_MS, DISK_RECOVERED_MS, DISK_SLOW_MS } from '../limits.js';

export class DiskDelay {
  /** The append that is being timed, and for how long it has been unfinished. */
  private timedId = 0;
  private ageMs = 0;
  /** The time that writes have taken since the disk was last sound, counting only slow ones. */
  private slowMs = 0;
  private sinceSlowMs = 0;

  onTicks(ticks: number, lastAppendId: number, durableAppendId: number): void {
    const ms = ticks * TICK_MS;
    if (durableAppendId >= this.timedId) {
      this.timedId = lastAppendId;
      this.ageMs = 0;
    } else this.ageMs += ms;
    if (this.ageMs >= DISK_SLOW_MS) {
      this.slowMs += this.ageMs - ms < DISK_SLOW_MS ? this.ageMs : ms;
      this.sinceSlowMs = 0;
    } else this.sinceSlowMs += ms;
    if (this.sinceSlowMs >= DISK_RECOVERED_MS) this.slowMs = 0;
  }

  /** It stays set between the writes of a slow disk. */
  get isSlow(): boolean {
    return this.slowMs > 0;
  }

  /** It was more than one short stall. */
  get isLasting(): boolean {
    return this.slowMs >= DISK_LASTING_MS;
  }
}
