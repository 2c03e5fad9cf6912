/**
 * The wall clocks of the other members, which they report with their votes and heartbeat replies.
 * A leader goes by the time that a majority of the voters has reached. A minority of wrong clocks
 * can then neither spend the revision counter nor hold it back.
 */
import { US_PER_MS } from '../../collections/units.js';
import { majorityOf } from '../../core/raft/members.js';
import { type Message, MessageKind } from '../../core/raft/message.js';

/** A further report is not worth waiting for if it could change the time by no more than this. */
const AGREEMENT_MS = 2_000;
/** An older report counts as none, because that clock may have been set since. */
const REPORT_US_MAX = 60_000 * US_PER_MS;

/** True for the messages with the sender's wall clock in `logTerm`. Nodes of 0.6.0 send 0. */
export function carriesClock({ kind }: Message): boolean {
  return kind === MessageKind.VoteReply || kind === MessageKind.HeartbeatReply;
}

export interface MajorityTime {
  readonly unixMs: number;
  /** False if the clocks that are not known yet could make a difference. */
  readonly isSettled: boolean;
}

export class VoterClocks {
  /** By node id: its wall clock, and this node's monotonic clock at that time. */
  private readonly reports = new Map<number, { unixMs: number; atUs: number }>();

  /** Records a member's wall clock. A `unixMs` of 0 means that it has sent none. */
  onReport(nodeId: number, unixMs: number, nowUs: number): void {
    if (unixMs > 0) this.reports.set(nodeId, { unixMs, atUs: nowUs });
  }

  /** The time that a majority has reached. With fewer reports, it is the lowest of them, or 0. */
  majorityTime(voters: readonly number[], nowUs: number): MajorityTime {
    const falling = voters
      .flatMap((nodeId) => this.reports.get(nodeId) ?? [])
      .filter(({ atUs }) => nowUs - atUs <= REPORT_US_MAX)
      .map(({ unixMs, atUs }) => unixMs + (nowUs - atUs) / US_PER_MS)
      .sort((left, right) => right - left);
    const last = majorityOf(voters.length) - 1;
    const least = falling[last];
    if (least === undefined) return { unixMs: falling.at(-1) ?? 0, isSettled: false };
    // This would be the result if every unknown clock were ahead of all known ones.
    const greatest = falling[last - (voters.length - falling.length)] ?? Number.POSITIVE_INFINITY;
    return { unixMs: least, isSettled: greatest - least <= AGREEMENT_MS };
  }
}
