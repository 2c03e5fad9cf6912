/** Follows the committed log and keeps every lease that the cluster granted, with its end. */
import { GET_WAITERS_MAX } from '../../../src/replica/limits.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { OutcomeCode } from '../../../src/schema/errors.js';
import { EventKind, LeaseEnd } from '../../../src/schema/events.js';
import { DEFAULT_OPTIONS } from '../../../src/schema/rows/lease-options.js';
import { operationsOf, textOf } from '../checkers/logged-operation.js';
import type { Ledger, LedgerEntry, SeenEvent } from '../ledger.js';
import type { SimCluster } from '../sim-cluster.js';
import type { ClusterLease } from './history.js';
import { CLOCK_RATE_MAX } from './plan.js';

/** Position of the metadata among the elements of an acquire (docs/reference/protocol.md). */
const METADATA_ELEMENT = 13;
const US_PER_MS = 1_000;

export class ClusterLeases {
  readonly byToken = new Map<number, ClusterLease>();
  readonly alive = new Set<ClusterLease>();
  /** Tags of the leases that an operator ended. */
  readonly forcedTags = new Set<string>();
  /** By the revision at which an acquire was granted or queued. */
  private readonly tags = new Map<number, string>();
  /** Tokens that an upgrade has replaced. */
  private readonly replaced = new Set<number>();
  private entriesRead = 0;

  private readonly ledger: Ledger;

  constructor(private readonly cluster: SimCluster) {
    this.ledger = cluster.ledger;
  }

  /**
   * The earliest true time at which a lease can reach its present deadline, on the fastest clock
   * that a leader may have. Undefined when it has ended, or no running node has applied everything.
   */
  earliestExpiryUs(lock: string, token: number): number | undefined {
    const newest = this.ledger.entries.at(-1);
    const machine = this.cluster.nodes
      .map(({ replica, parts }) => (replica === null ? undefined : parts?.machine))
      .find((each) => each?.appliedIndex === newest?.index);
    const name = Buffer.from(lock);
    const reading = machine?.get(name, 0, name.length, GET_WAITERS_MAX);
    const holder = (reading?.use?.holders ?? [reading?.holder]).find((at) => at?.token === token);
    if (newest === undefined || !holder) return undefined;
    return newest.madeUs + ((holder.deadline - newest.stampMs) * US_PER_MS) / CLOCK_RATE_MAX;
  }

  /** The tag of the acquire that was granted or queued at `revision`. */
  tagOf(revision: number): string {
    return this.tags.get(revision) ?? '';
  }

  /** True if `token` is the newest token of a lease that is alive. */
  isCurrent(token: number): boolean {
    const lease = this.byToken.get(token);
    return lease !== undefined && this.alive.has(lease) && !this.replaced.has(token);
  }

  get isBehind(): boolean {
    return this.entriesRead < this.ledger.entries.length;
  }

  /** Reads the entries that are new, and calls `onEnded` for each lease that they end. */
  catchUp(onEnded: (lease: ClusterLease) => void): void {
    for (; this.isBehind; this.entriesRead += 1) {
      const entry = this.ledger.entries[this.entriesRead] as LedgerEntry;
      if (entry.events.length > 0) this.read(entry, onEnded);
    }
  }

  private read(entry: LedgerEntry, onEnded: (lease: ClusterLease) => void): void {
    for (const [at, { fields }] of operationsOf(entry.data).entries()) {
      const outcome = entry.outcomes[at];
      if (fields[0] !== CommandKind.Acquire || outcome === undefined || outcome.replay) continue;
      if (outcome.code !== OutcomeCode.Ok && outcome.code !== OutcomeCode.Queued) continue;
      this.tags.set(outcome.revision, textOf(fields[METADATA_ELEMENT]) ?? '');
    }
    const takenOver = new Set<number>();
    // The token of a refused upgrade is that of another holder.
    const upgrades = new Set(
      entry.outcomes
        .filter(({ kind, code }) => kind === CommandKind.Upgrade && code === OutcomeCode.Ok)
        .map(({ token }) => token),
    );
    for (const event of entry.events) {
      const { kind, token, cause, options, stampMs } = event;
      const previous = this.byToken.get(options?.previousToken ?? 0);
      if (previous !== undefined && upgrades.has(token)) this.byToken.set(token, previous);
      else if (kind === EventKind.Granted) this.onGranted(event, entry, previous);
      if (previous !== undefined && !upgrades.has(token)) takenOver.add(previous.token);
      if (previous !== undefined) this.replaced.add(options?.previousToken ?? 0);
      if (kind !== EventKind.Ended && kind !== EventKind.ShareEnded) continue;
      const ended = this.byToken.get(token);
      const freeAtMs = options?.unavailableUntil || stampMs;
      if (ended !== undefined) ended.end = { cause, atMs: stampMs, freeAtMs };
      this.end(token, entry, cause === LeaseEnd.Forced, onEnded);
    }
    for (const token of takenOver) this.end(token, entry, true, onEnded);
  }

  private onGranted(
    { lock, token, place, stampMs, options = DEFAULT_OPTIONS }: SeenEvent,
    entry: LedgerEntry,
    previous: ClusterLease | undefined,
  ): void {
    const set = this.byToken.get(token);
    set?.moreLocks?.push(lock);
    if (set !== undefined) return;
    const tag = previous?.tag ?? this.tagOf(place > 0 ? place : token);
    const sinceMs = previous?.sinceMs ?? stampMs;
    const times = { grantedUs: entry.appliedUs, endedUs: Number.POSITIVE_INFINITY };
    const lease = { lock, moreLocks: [], token, tag, ...times, isForced: false, sinceMs, options };
    this.byToken.set(token, lease);
    this.alive.add(lease);
  }

  private end(
    token: number,
    entry: LedgerEntry,
    isForced: boolean,
    onEnded: (lease: ClusterLease) => void,
  ): void {
    const ended = this.byToken.get(token);
    if (ended === undefined || !this.alive.delete(ended)) return;
    ended.endedUs = entry.appliedUs;
    ended.isForced = isForced;
    if (isForced) this.forcedTags.add(ended.tag);
    onEnded(ended);
  }
}
