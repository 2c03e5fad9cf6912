/**
 * A drill's checks of the audit stream: the rules of verify/stream-model.ts hold, every
 * acknowledged operation is present, and no refused one is.
 */
import type { Json } from '../../views/event-json.js';
import { type StreamFaults, StreamRule } from '../verify/stream-event.js';
import { StreamModel } from '../verify/stream-model.js';
import { type Check, checkOf } from './check.js';
import type { Acknowledged, Ledger } from './ledger.js';

/** The part of the stream that was read. */
export interface StreamPart {
  /** As `holdfast audit --json` shows them. */
  readonly rows: readonly Json[];
  /** The first revision requested, and the cluster's last revision at that time. */
  readonly from: number;
  readonly last: number;
  /** False if the stream was filtered by prefix, which leaves gaps in the revisions. */
  readonly isWhole: boolean;
}

/** Collects the violations of each rule as messages. */
class FaultsByRule implements StreamFaults {
  private readonly messages = new Map<StreamRule, string[]>();

  add(rule: StreamRule, revision: number, name: string, found: string): void {
    this.of(rule).push(`${name} at ${revision}: ${found}`);
  }

  of(rule: StreamRule): string[] {
    const known = this.messages.get(rule) ?? [];
    this.messages.set(rule, known);
    return known;
  }
}

/** Finds revisions that are missing at the end of the stream or lie beyond the cluster's last. */
function endFaults({ next }: StreamModel, { last, isWhole }: StreamPart): string[] {
  if (next - 1 > last) return [`revision ${next - 1} is beyond the last, ${last}`];
  if (!isWhole || next > last) return [];
  return [
    next === last ? `revision ${last} is missing` : `revisions ${next} to ${last} are missing`,
  ];
}

function isSame(row: Json | undefined, acknowledged: Acknowledged): boolean {
  if (row === undefined) return false;
  const { type, lock, token, requestId } = acknowledged;
  const isNamed = requestId === null || row['request_id'] === requestId;
  return row['type'] === type && row['name'] === lock && row['fencing_token'] === token && isNamed;
}

function acknowledgedFaults(rows: readonly Json[], ledger: Ledger): string[] {
  const faults: string[] = [];
  const byRevision = new Map(rows.map((row) => [row['revision'], row]));
  for (const acknowledged of ledger.acknowledged) {
    if (isSame(byRevision.get(acknowledged.revision), acknowledged)) continue;
    const { type, lock, token, revision } = acknowledged;
    faults.push(`${lock}: ${type} with token ${token} was acknowledged at ${revision}, and is not`);
  }
  return faults;
}

function refusedRequestFaults(rows: readonly Json[], ledger: Ledger): string[] {
  const revisions = new Map(rows.map((row) => [row['request_id'], row['revision']]));
  return ledger.refusedRequests.flatMap(({ requestId, code }) => {
    const revision = revisions.get(requestId);
    return revision === undefined ? [] : [`${requestId} was refused with ${code}, at ${revision}`];
  });
}

/** Each refusal report must have exactly one event. */
function reportFaults(rows: readonly Json[], { reported }: Ledger): string[] {
  return reported.flatMap(({ lock, offered, seen }) => {
    const found = rows.filter((row) => {
      const isOf = row['type'] === 'fenced' && row['name'] === lock;
      return isOf && row['fencing_token'] === offered && row['place'] === seen;
    });
    return found.length === 1 ? [] : [`${lock}: ${offered} refused, ${found.length} events`];
  });
}

/** Checks every rule. Also returns the model, which has consumed the events. */
export function checkStream(
  part: StreamPart,
  ledger: Ledger,
): { readonly checks: Check[]; readonly model: StreamModel } {
  const { rows, from, last, isWhole } = part;
  const faults = new FaultsByRule();
  const model = new StreamModel(from, faults, isWhole);
  for (const row of rows) model.take(row);
  const count = (type: string): number => rows.filter((row) => row['type'] === type).length;
  const [grants, waits] = [`${count('granted')} grants`, `${count('queued')} waits`];
  const orderRule = isWhole
    ? 'the audit stream has every revision once, in order'
    : 'the audit stream has its revisions once, in order';
  const span = `${rows.length} events, revisions ${from} to ${last}`;
  const { Order, Tokens, Holders, Queues, Disabled } = StreamRule;
  const checks = [
    checkOf(orderRule, [...faults.of(Order), ...endFaults(model, part)], span),
    checkOf('tokens rise, each the revision of its grant', faults.of(Tokens), grants),
    checkOf('a lock has one holder at a time', faults.of(Holders), grants),
    checkOf('waiters are granted in queue order', faults.of(Queues), waits),
    checkOf('a disabled lock accepts no acquires', faults.of(Disabled), grants),
    checkOf(
      'every acknowledged operation is in the stream',
      acknowledgedFaults(rows, ledger),
      `${ledger.acknowledged.length} acknowledgements`,
    ),
  ];
  if (ledger.refusedRequests.length > 0) {
    const what = 'refused requests have had no effect';
    checks.push(
      checkOf(
        what,
        refusedRequestFaults(rows, ledger),
        `${ledger.refusedRequests.length} refusals`,
      ),
    );
  }
  if (ledger.reported.length > 0) {
    const what = 'guard refusals are in the stream';
    checks.push(checkOf(what, reportFaults(rows, ledger), `${ledger.reported.length} reports`));
  }
  return { checks, model };
}
