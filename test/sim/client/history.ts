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
  /** The cluster time of its grant, which a take-over keeps. */
  readonly sinceMs: number;
  readonly options: Limits;
  /** The cause and cluster time of its end, and the end of the delay that followed, if any. */
  end?: { readonly cause: number; readonly atMs: number; readonly freeAtMs: number };
}

/** The limits on a hold; 0 for none. */
export interface Limits {
  readonly holdMsMin: number;
  readonly holdMsMax: number;
  readonly lockDelayMs: number;
}

/** The use of one lease by one process, through all its handles. */
export interface Tenure {
  readonly processId: number;
  readonly token: number;
  /** The shortest TTL that the lease or its session may have had. */
  ttlMs: number;
  /** Its signal aborted, or the program released it as unfinished. */
  isUnfinished: boolean;
  /** When the client gave it up because its safe deadline had passed. */
  unrenewedUs?: number;
  /** When its work returned: Infinity until then, and absent if that is not recorded. */
  workEndedUs?: number;
  /** True once the program has called `release`. */
  isReleased?: boolean;
  /** True if a close of its session or client has ended it in its process. */
  wasClosed?: boolean;
}

/** One access to the guarded resource. */
export interface Access {
  readonly atUs: number;
  readonly processId: number;
  readonly lock: string;
  readonly token: number;
  readonly kind: string;
  /** For a write, the number of writes that the value had seen when its holder read it. */
  readonly basedOn: number | undefined;
  readonly isAccepted: boolean;
  /** The lease was alive in the log, and had no newer token. */
  readonly isCurrent: boolean;
}

/** What a call was asked for, and what its caller saw when it resolved. */
export type Claim =
  | {
      readonly kind: 'acquire';
      readonly asked: Partial<Limits> & { readonly mode?: string };
      readonly mode: string;
      readonly holdUntilMs: number;
    }
  | {
      /** A reentrant acquire was given the lease of its context. */
      readonly kind: 'reentry';
      /** It began after the withLock of that context had settled. */
      readonly isLate?: boolean;
      readonly isAborted?: boolean;
      readonly expectedRevision?: number | undefined;
    }
  | { readonly kind: 'upgrade'; readonly mode: string }
  | { readonly kind: 'acquireInOrder'; readonly isExpired: boolean }
  | {
      readonly kind: 'withLock';
      /** How the lease had ended according to the refusal of its release; else ''. */
      readonly leaseEnd: string;
    };

/** One call that resolved, for one of its leases. */
export interface Resolution {
  readonly atUs: number;
  readonly processId: number;
  readonly token: number;
  readonly claim: Claim;
}

/** For each of some exclusive locks, the tags of its holder and then of its waiters. */
export interface QueueState {
  readonly atUs: number;
  readonly queues: readonly (readonly string[])[];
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
  readonly tenures: Tenure[] = [];
  readonly accesses: Access[] = [];
  readonly resolutions: Resolution[] = [];
}
