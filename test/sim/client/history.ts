/** What the programs of a client simulation saw, as plain data for the checkers. */

/** One call of the public API, or one phase of a call that has several. */
export interface CallRecord {
  readonly processId: number;
  readonly what: string;
  readonly startedUs: number;
  /** The documented time by which it settles, on the clock of its process. */
  readonly boundMs: number;
  /** Time in which its process could run, until it settled or the run ended. */
  tookMs: number;
  /** `OK`, the code of its HoldfastError, or `FOREIGN` for any other error. '' while it is open. */
  code: string;
  message: string;
  /** The error codes that the call's own arguments, signal, lease or session account for. */
  ownCodes: readonly string[];
}

/** What one process said about one lease. */
export interface Report {
  readonly processId: number;
  readonly token: number;
  readonly state: string;
  /** Absent: exclusive. A reader takes 0 permits of a capacity of 0. */
  readonly share?: { readonly permits: number; readonly capacity: number };
}

/** What all running processes said about their leases of one lock at one instant. */
export interface Sample {
  readonly atUs: number;
  readonly lock: string;
  readonly reports: readonly Report[];
}

/** One lease as the committed log has it. */
export interface ClusterLease {
  readonly lock: string;
  /** The further locks of a set. */
  readonly moreLocks?: string[];
  readonly token: number;
  /** The metadata of its acquire, which names the caller. */
  readonly tag: string;
  /** When its grant and its end were first applied on any node; Infinity while it lives. */
  readonly grantedUs: number;
  endedUs: number;
  /** It was ended by a forced release, or its session was expired by an operator or taken over. */
  isForced: boolean;
}

/** Until when a client was sure of a lease, and the earliest moment at which it could expire. */
export interface Forecast {
  readonly atUs: number;
  readonly processId: number;
  readonly token: number;
  readonly believedUntilUs: number;
  readonly earliestExpiryUs: number;
}

/** A time in which clients had to give back every lease that they had no caller for. */
export interface LeaseCensus {
  readonly fromUs: number;
  readonly atUs: number;
  /** Tokens of leases that a caller held or was about to receive, at either end of that time. */
  readonly held: ReadonlySet<number>;
  /** Tags of processes that were killed, or closed without a chance to reach the cluster. */
  readonly leftToExpire: ReadonlySet<string>;
}

/** One kind of work that a client had to complete on the healed cluster. */
export interface Probe {
  readonly processId: number;
  readonly what: string;
  readonly isDone: boolean;
}

/** An uninterrupted part of a watch or an audit stream: the revisions of its lock events. */
export interface StreamRecord {
  readonly processId: number;
  readonly what: string;
  /** The stream covers the locks whose names start with this. */
  readonly prefix: string;
  readonly revisions: number[];
}

/** What a closed client still had running. */
export interface Leftovers {
  readonly processId: number;
  readonly timers: number;
  readonly sockets: number;
}

export class ClientHistory {
  readonly calls: CallRecord[] = [];
  readonly samples: Sample[] = [];
  readonly forecasts: Forecast[] = [];
  readonly censuses: LeaseCensus[] = [];
  readonly probes: Probe[] = [];
  readonly streams: StreamRecord[] = [];
  readonly leftovers: Leftovers[] = [];
}
