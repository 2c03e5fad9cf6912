/**
 * Plain-object commands, outcomes, completions and events with symbolic ids. A lease is identified
 * by its first token, and a session by the order in which it was opened.
 */

/** How a command names itself. A mark and singles acknowledge earlier sequences. */
export type ModelRequest =
  | { readonly kind: 'none' }
  | { readonly kind: 'free'; readonly id: string }
  | {
      readonly kind: 'sequence';
      readonly sequence: number;
      readonly mark?: number | undefined;
      readonly singles?: readonly number[] | undefined;
    };

/** What a Cancel names. */
export type ModelTarget =
  | { readonly kind: 'free'; readonly id: string }
  | { readonly kind: 'sequence'; readonly sequence: number };

/** The fields of a command of feature level 4, by the names of the decoder's slots. */
export interface AccessFields {
  /** The principal, role, token id, subject of a quota, or operation of a note. */
  readonly subject?: string | undefined;
  /** AuthEnable: the role of anonymous callers. */
  readonly roles?: string | undefined;
  readonly tenant?: string | undefined;
  /** Hexadecimal. */
  readonly tokenHash?: string | undefined;
  readonly expiresAt?: number | undefined;
  readonly verbs?: string | undefined;
  readonly rulePrefix?: string | undefined;
  readonly administrators?: string | undefined;
  readonly scope?: string | undefined;
  readonly rateMax?: number | undefined;
  readonly leasesMax?: number | undefined;
  readonly waitsMax?: number | undefined;
  readonly sessionsMax?: number | undefined;
  readonly watchesMax?: number | undefined;
  readonly resultsMax?: number | undefined;
  readonly connectionsMax?: number | undefined;
  readonly login?: string | undefined;
  readonly issuer?: string | undefined;
  readonly audience?: string | undefined;
  readonly jwksUrl?: string | undefined;
  readonly jwks?: string | undefined;
  readonly issuerName?: string | undefined;
  readonly claim?: string | undefined;
  readonly value?: string | undefined;
  readonly tokenIds?: string | undefined;
  readonly byPrefix?: boolean | undefined;
  readonly requiresTls?: boolean | undefined;
  readonly usedAt?: number | undefined;
  readonly changes?: string | undefined;
  readonly caller?: number | undefined;
  readonly code?: number | undefined;
}

/** The limits of a policy, by the names of the decoder's slots. */
export interface PolicyLimits {
  readonly ttlMsDefault?: number | undefined;
  readonly ttlMsMin?: number | undefined;
  readonly ttlMsMax?: number | undefined;
  readonly holdMsMax?: number | undefined;
  readonly waitMsMax?: number | undefined;
  readonly waitersMax?: number | undefined;
  readonly lockDelayMsMax?: number | undefined;
  readonly holdMsMinMax?: number | undefined;
  readonly fencing?: string | undefined;
}

/** One operation. What is absent is undefined. */
export interface ModelCommand {
  /** CommandKind. */
  readonly kind: number;
  readonly principal: number;
  readonly request: ModelRequest;
  /** A session by its number; one that was never issued stands for an unknown id. */
  readonly session?: number | undefined;
  /** A lease by its first token; one that was never issued stands for an unknown id. */
  readonly lease?: number | undefined;
  readonly name?: string | undefined;
  readonly ttlMs?: number | undefined;
  readonly waitMs?: number | undefined;
  readonly mode?: number | undefined;
  readonly permits?: number | undefined;
  readonly capacity?: number | undefined;
  readonly expectedRevision?: number | undefined;
  readonly owner?: string | undefined;
  readonly metadata?: string | undefined;
  readonly metadataOrder?: number | undefined;
  readonly notAfter?: number | undefined;
  readonly lockDelayMs?: number | undefined;
  readonly holdMsMax?: number | undefined;
  readonly acceptsHoldMax?: boolean | undefined;
  readonly holdMsMin?: number | undefined;
  readonly askYield?: boolean | undefined;
  readonly moreNames?: readonly string[] | undefined;
  /** Release, SessionClose: the lock delay follows. */
  readonly unfinished?: boolean | undefined;
  /** Release: the minimum hold does not apply. */
  readonly unused?: boolean | undefined;
  /** SessionTakeOver: the number of the session whose secret is given. */
  readonly secret?: number | undefined;
  /** PolicySet: the prefix and its limits. */
  readonly policy?: (PolicyLimits & { readonly subject: string }) | undefined;
  readonly target?: ModelTarget | undefined;
  /** Disable, Enable: the name is a prefix. */
  readonly isPrefix?: boolean | undefined;
  /**
   * ForceRelease, Upgrade, Downgrade: the token that is meant. ReportRefusal: the one that was
   * refused.
   */
  readonly token?: number | undefined;
  readonly mark?: number | undefined;
  readonly refusals?: number | undefined;
  /** ExpireSession: the session to end, by its number. */
  readonly targetSession?: number | undefined;
  /** ShortenGrace: the most that may be left. */
  readonly graceMs?: number | undefined;
  /** ChangeMembers: the node that it is about, and what becomes of it. */
  readonly memberId?: number | undefined;
  readonly action?: number | undefined;
  /** KeepWaits: places. Settings: pairs of number and value. */
  readonly numbers?: readonly number[] | undefined;
  readonly access?: AccessFields | undefined;
}

/** The answer to a command or to a wait; what does not apply is 0, false or empty. */
export interface ModelOutcome {
  readonly code: number;
  readonly kind: number;
  readonly replay: boolean;
  readonly entryTime: number;
  /** `lease 17` or `session 3`, empty when the outcome names neither. */
  readonly subject: string;
  readonly token: number;
  readonly revision: number;
  readonly deadline: number;
  readonly ttlMs: number;
  readonly ahead: number;
  readonly cause: number;
  readonly holderSince: number;
  readonly holderPrincipal: number;
  readonly blob: string;
}

/** The final result of the wait that stood at `place`. */
export interface ModelCompletion {
  readonly place: number;
  readonly outcome: ModelOutcome;
}

/** What a lease or wait has beyond an ordinary exclusive lock. What does not apply is left out. */
export interface ModelOptions {
  readonly mode?: number;
  readonly permits?: number;
  readonly capacity?: number;
  readonly setSize?: number;
  readonly owner?: string;
  readonly lockDelayMs?: number;
  readonly holdMsMax?: number;
  readonly holdMsMin?: number;
  readonly asksYield?: boolean;
  readonly isBestEffort?: boolean;
  readonly previousToken?: number;
  readonly unavailableUntil?: number;
}

/** The options that apply, in a fixed order; undefined when there are none. */
export function compactOptions(options: ModelOptions): ModelOptions | undefined {
  const given = Object.entries(options).filter(([key, value]) => {
    return key === 'setSize' ? value > 1 : Boolean(value);
  });
  if (given.length === 0) return undefined;
  return Object.fromEntries(given.sort(([a], [b]) => (a < b ? -1 : 1)));
}

export interface ModelEvent {
  readonly kind: number;
  readonly revision: number;
  readonly name: string;
  /** Token of the lease concerned, or the one that a guard refused; else 0. */
  readonly token: number;
  /**
   * Place of the wait concerned: Queued, Left, and a grant to a waiter; 1 for a prefix that was
   * disabled or enabled; the mark that a guard's resource had seen; else 0.
   */
  readonly place: number;
  /** LeaseEnd of an Ended or Expelled, OutcomeCode of a Left, Refused or Fenced, else 0. */
  readonly cause: number;
  readonly principal: number;
  /** Absent for an ordinary exclusive lease or wait. */
  readonly options?: ModelOptions;
}

/** What one entry gave. */
export interface ModelStep {
  readonly outcomes: ModelOutcome[];
  readonly completions: ModelCompletion[];
  readonly events: ModelEvent[];
}

/** What a read of one lock shows. */
export interface ModelLock {
  /** Token of the oldest holder, 0 when nobody holds. */
  readonly token: number;
  readonly since: number;
  readonly deadline: number;
  /** Places of the waiters, first in the queue first. */
  readonly places: readonly number[];
}

/** What a read of one lock shows of its primitives. */
export interface ModelUse {
  readonly holders: readonly (readonly [
    token: number,
    deadline: number,
    ModelOptions | undefined,
  ])[];
  readonly waiters: readonly (readonly [place: number, ModelOptions | undefined])[];
  readonly mode: number;
  readonly capacity: number;
  readonly holderCount: number;
  readonly permitsTaken: number;
  /** The end of the oldest delay, or 0. */
  readonly unavailableUntil: number;
  readonly isYieldRequested: boolean;
}

/** What a lookup of a request id says; the outcome of one that is done or queued. */
export interface ModelLookup {
  readonly state: 'done' | 'queued' | 'unknown' | 'forgotten';
  readonly outcome: ModelOutcome;
}

const NOTHING: ModelOutcome = {
  code: 0,
  kind: 0,
  replay: false,
  entryTime: 0,
  subject: '',
  token: 0,
  revision: 0,
  deadline: 0,
  ttlMs: 0,
  ahead: 0,
  cause: 0,
  holderSince: 0,
  holderPrincipal: 0,
  blob: '',
};

/** An outcome with the named fields, every other one empty. */
export function outcomeOf(fields: Partial<ModelOutcome>): ModelOutcome {
  return { ...NOTHING, ...fields };
}
