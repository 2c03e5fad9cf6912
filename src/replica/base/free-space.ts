/** The free disk space of this node, and that of the voters as reported in heartbeat replies. */
import { SPACE_REPORT_TICKS_MAX } from '../limits.js';

interface SpaceReport {
  /** 0 if the node does not report it, which counts as enough. */
  mib: number;
  atTick: number;
}

export class FreeSpace {
  /** MiB free on this node's disk, 0 when not known. */
  ownMib = 0;
  /** Stays set until LOG_FREE_BYTES_RECOVERED are free. */
  isLow = false;
  /** This node leads, and fewer than a majority of the voters have enough free space. */
  isShort = false;
  /** Ticks until a low leader may try to transfer leadership. */
  pauseTicks = 0;
  private ticks = 0;
  /** The term that `reports` belongs to. */
  private term = 0;
  private readonly reports = new Map<number, SpaceReport>();

  /** Takes the same capped ticks as Raft, so that a local stall does not expire the reports. */
  onTicks(ticks: number): void {
    this.ticks += ticks;
    this.pauseTicks = Math.max(0, this.pauseTicks - ticks);
  }

  /** Starts a leader's term. Each voter counts as having space until its report is overdue. */
  listen(term: number, voters: readonly number[]): void {
    if (term === this.term) return;
    this.term = term;
    this.reports.clear();
    for (const voter of voters) this.onReport(voter, 0);
  }

  /** @param mib free at `nodeId`, 0 if unknown */
  onReport(nodeId: number, mib: number): void {
    const report = this.reports.get(nodeId);
    if (report === undefined) {
      this.reports.set(nodeId, { mib, atTick: this.ticks });
      return;
    }
    report.mib = mib;
    report.atTick = this.ticks;
  }

  /** MiB free at another node; -1 if it has been silent, 0 if it does not report it. */
  mibOf(nodeId: number): number {
    const report = this.reports.get(nodeId);
    if (report === undefined || this.ticks - report.atTick > SPACE_REPORT_TICKS_MAX) return -1;
    return report.mib;
  }
}
