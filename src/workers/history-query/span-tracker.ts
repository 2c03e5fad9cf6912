/**
 * Derives holds, waits and delays from the events of a lock machine that replays the log. All
 * answers about the past come from here. The machine supplies what events lack: session, process
 * and metadata.
 *
 * Invariant: once it has begun, the open spans are the machine's claims on the chosen names.
 */
import { assert } from '../../collections/assert.js';
import { byteText } from '../../collections/byte-text.js';
import type { LockEvent } from '../../core/locks/event.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { Claimant } from '../../core/locks/queries/claimants.js';
import type { Claim } from '../../core/locks/queries/claims.js';
import { NAME_BYTES_MAX } from '../../limits.js';
import { labelOf } from '../../replica/connections/claimant-names.js';
import { hasPrefix } from '../../replica/connections/rights.js';
import { CommandKind } from '../../schema/commands.js';
import { causeName, EventKind } from '../../schema/events.js';
import { Mode } from '../../schema/primitives.js';
import type { Reading } from '../../schema/rows/define.js';
import { type SPAN_ROW, SpanKind } from '../../schema/rows/span-rows.js';

type SpanReading = Reading<typeof SPAN_ROW>;
export type Span = { -readonly [Key in keyof SpanReading]: SpanReading[Key] };
type Party = Pick<Span, 'principalName' | 'sessionId' | 'client' | 'metadata'>;

/** One lock, or all locks under some prefixes that do not overlap. */
export interface Names {
  readonly names: readonly Uint8Array[];
  readonly isPrefix: boolean;
}

/** The time of an entry, in ms since 1970. */
export interface Moment {
  readonly atMs: number;
  readonly isEstimated: boolean;
}

const CLAIM_EVENTS: ReadonlySet<number> = new Set([
  ...[EventKind.Granted, EventKind.Ended, EventKind.ShareEnded, EventKind.Downgraded],
  ...[EventKind.DelayEnded, EventKind.Queued, EventKind.Left],
]);

export function keyOf(kind: SpanKind, number: number, name: Uint8Array): string {
  return `${kind} ${number} ${byteText(name, 0, name.length)}`;
}

function partyOf(machine: LockMachine, claimant: Claimant): Party {
  return {
    principalName: machine.access.nameOf(claimant.principal) ?? null,
    sessionId: machine.claims.sessionIdOf(claimant.session),
    client: labelOf(claimant.sessionMetadata) ?? null,
    metadata: claimant.metadata,
  };
}

export function modeOf({ options }: Pick<Span | Claim, 'options'>): number {
  return options?.mode ?? Mode.Exclusive;
}

export class SpanTracker {
  /** The open spans, keyed by kind, token or place, and name. */
  readonly open = new Map<string, Span>();
  /** The spans that have ended, in that order. The caller empties the list. */
  ended: Span[] = [];
  /** False once only the ends of the open spans are wanted. */
  opensSpans = true;
  private readonly name = new Uint8Array(NAME_BYTES_MAX + 8);
  private readonly nameView = new DataView(this.name.buffer);

  constructor(private readonly chosen: Names) {}

  /** Opens a span for each claim, and yields both, so that the caller sets its start. */
  *begin(machine: LockMachine): Generator<readonly [Span, Claim], void> {
    const { claims } = machine;
    for (const each of this.chosen.names) {
      for (const claim of this.chosen.isPrefix ? claims.under(each) : claims.of(each)) {
        const moment = { atMs: 0, isEstimated: true };
        yield [this.start(claim.kind, claim.number, claim, moment, partyOf(machine, claim)), claim];
      }
    }
  }

  /** The keys of the open spans that have ended in a later state. */
  endedIn(machine: LockMachine): string[] {
    const modes = new Map<string, number>();
    const seen = new Set<string>();
    for (const { name } of this.open.values()) {
      const text = byteText(name, 0, name.length);
      if (seen.has(text)) continue;
      seen.add(text);
      for (const claim of machine.claims.of(name)) {
        modes.set(keyOf(claim.kind, claim.number, name), modeOf(claim));
      }
    }
    return [...this.open].flatMap(([key, span]) => (modes.get(key) === modeOf(span) ? [] : key));
  }

  /** Takes an event just after the command, of the kind `command`, that has caused it. */
  take(machine: LockMachine, event: LockEvent, command: number, moment: Moment): void {
    const name = CLAIM_EVENTS.has(event.kind) ? this.chosenName(machine, event) : null;
    if (name === null) return;
    const { kind, token, place, revision, principal, options } = event;
    const cause = causeName(kind, event.cause)?.toLowerCase() ?? '';
    const end = (of: SpanKind, number: number, why: string) =>
      this.end(keyOf(of, number, name), moment, why);
    const start = (of: SpanKind, number: number, claimant: Claimant | null, before?: Party) => {
      if (!this.opensSpans) return;
      // Used if the claim has ended within the same command, so that the state no longer has it.
      const nobody = { principal, session: -1, sessionMetadata: null, metadata: null };
      const party = claimant === null && before ? before : partyOf(machine, claimant ?? nobody);
      this.start(of, number, { name, revision, principal, options }, moment, party);
    };
    if (kind === EventKind.Queued) start(SpanKind.Wait, place, machine.claimants.waiter(place));
    else if (kind === EventKind.Left) end(SpanKind.Wait, place, cause);
    else if (kind === EventKind.DelayEnded) end(SpanKind.Delay, token, cause);
    else if (kind === EventKind.Downgraded) {
      start(SpanKind.Hold, token, null, end(SpanKind.Hold, token, 'downgraded'));
    } else if (kind !== EventKind.Granted) {
      const hold = end(SpanKind.Hold, token, cause);
      if (options?.unavailableUntil) start(SpanKind.Delay, token, null, hold);
    } else {
      const wait = place === 0 ? undefined : end(SpanKind.Wait, place, 'granted');
      if (wait !== undefined) wait.token = token;
      const why = command === CommandKind.Upgrade ? 'upgraded' : 'taken_over';
      if (options?.previousToken) end(SpanKind.Hold, options.previousToken, why);
      start(SpanKind.Hold, token, machine.claimants.holder(name, token), wait);
    }
  }

  private chosenName(machine: LockMachine, event: LockEvent): Uint8Array | null {
    const { name, chosen } = this;
    const length = machine.copyName(event.name, this.nameView, 0);
    const isChosen = chosen.names.some(
      (each) => (chosen.isPrefix || each.length === length) && hasPrefix(name, each, 0, length),
    );
    return isChosen ? name.slice(0, length) : null;
  }

  private start(
    kind: SpanKind,
    number: number,
    {
      name,
      revision,
      principal,
      options,
    }: Pick<Claim, 'name' | 'revision' | 'principal' | 'options'>,
    { atMs: startMs, isEstimated }: Moment,
    { principalName, sessionId, client, metadata }: Party,
  ): Span {
    const token = kind === SpanKind.Wait ? 0 : number;
    const span = {
      kind,
      name,
      token,
      revision,
      startMs,
      endMs: null,
      cause: null,
      isEstimated,
      principal,
      principalName,
      sessionId,
      client,
      metadata,
      options,
    };
    this.open.set(keyOf(kind, number, name), span);
    return span;
  }

  private end(key: string, { atMs, isEstimated }: Moment, cause: string): Span | undefined {
    const span = this.open.get(key);
    assert(span !== undefined || !this.opensSpans, 'history: whatever ends has begun');
    if (span === undefined) return undefined;
    this.open.delete(key);
    span.endMs = atMs;
    span.cause = cause;
    span.isEstimated ||= isEstimated;
    this.ended.push(span);
    return span;
  }
}
