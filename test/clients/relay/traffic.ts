/** The requests that a scenario's relays have seen, and the faults that they apply to them. */

/** `results` is the HTTP stream on which the waits of a session end. */
export type Kind =
  | 'acquire'
  | 'renew'
  | 'release'
  | 'cancel'
  | 'watch'
  | 'results'
  | 'leases'
  | 'take-over'
  | 'members'
  | 'relay'
  | 'other';
/** `interim` is an answer that decides nothing: "queued", or any message of a `results` stream. */
export type Stage = 'request' | 'interim' | 'reply';
/** `drop` also closes the client's connection, because TCP loses nothing in any other way. */
export type Action = 'pass' | 'drop' | 'repeat';
export type Fault = (stage: Stage, call: Call) => Action | Promise<Action>;

/** One request. A retry is another call with the same key. */
export interface Call {
  readonly kind: Kind;
  /** The request id, or '' for none. */
  readonly key: string;
  readonly nodeId: number;
  /** The secret of the session that an HTTP request acts in, or ''. */
  readonly secret: string;
  /** The client sent the request at or before this time of the scene's clock. */
  readonly receivedAtMs: number;
  /** The client's connection, in the binary protocol. */
  connection?: { readonly destroyed: boolean };
  /** True for an item of an HTTP batch. It shares the delays and the loss of the other items. */
  isBatched?: boolean;
  /** True once a reply was passed to the client. */
  isAnswered: boolean;
}

/** Messages that are being delayed. */
export interface Gate {
  readonly calls: readonly Call[];
  /** Applies the action to the delayed messages, and lets later ones pass. */
  open(action?: Action): void;
}

export class Traffic {
  readonly calls: Call[] = [];
  readonly faults = new Set<Fault>();
  /** The HTTP relays answer each batch with 404, as a proxy that lists the allowed paths. */
  refusesBatches = false;
  /** The most connections that clients have had open at one time, to all relays together. */
  connectionsMax = 0;

  constructor(private readonly nowMs: () => number) {}

  of(kind: Kind): Call[] {
    return this.calls.filter((call) => call.kind === kind);
  }

  answered(kind: Kind): Call[] {
    return this.of(kind).filter((call) => call.isAnswered);
  }

  record(kind: Kind, key: string, nodeId: number, secret = ''): Call {
    const call = { kind, key, nodeId, secret, receivedAtMs: this.nowMs(), isAnswered: false };
    this.calls.push(call);
    return call;
  }

  /** Resolves when no fault delays the message any longer. */
  async decide(stage: Stage, call: Call): Promise<Action> {
    for (const fault of [...this.faults]) {
      const action = await fault(stage, call);
      if (action !== 'pass') return action;
    }
    return 'pass';
  }

  /** Delays all such messages until the gate is opened. */
  hold(stage: Stage, kind: Kind): Gate {
    return this.holdAll((call, at) => at === stage && call.kind === kind);
  }

  /** Delays the chosen messages, in both directions, until the gate is opened. */
  holdAll(isChosen: (call: Call, stage: Stage) => boolean): Gate {
    const calls: Call[] = [];
    const waiting: ((action: Action) => void)[] = [];
    const fault: Fault = (at, call) => {
      if (!isChosen(call, at)) return 'pass';
      calls.push(call);
      return new Promise((resolve) => waiting.push(resolve));
    };
    this.faults.add(fault);
    const open = (action: Action = 'pass'): void => {
      this.faults.delete(fault);
      for (const resolve of waiting) resolve(action);
    };
    return { calls, open };
  }

  /** Drops the next such message. */
  dropNext(stage: Stage, kind: Kind): void {
    const fault: Fault = (at, call) =>
      at === stage && call.kind === kind && this.faults.delete(fault) ? 'drop' : 'pass';
    this.faults.add(fault);
  }
}
