/**
 * I6 across shards, judged by their logs. A free-form id is decided once while its result is
 * retained. A call in a session takes a new sequence at each shard, so its metadata identifies it.
 * Such a call asks again if it was granted from the queue, and that lease ended before it knew.
 */
import { CommandKind, Commands } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import { OutcomeCode } from '../../../../src/schema/errors.js';
import { hexOf, operationsOf, textOf } from '../../checkers/logged-operation.js';
import { Verdict } from '../../checkers/verdict.js';
import { CLOCK_RATE_MAX } from '../../client/plan.js';
import type { LedgerEntry, SeenOutcome } from '../../ledger.js';
import { NAMES } from '../plan.js';
import type { Site } from '../site.js';
import type { Names } from './names.js';

/** The elements of an operation before the fields of its command. */
const HEAD_ELEMENTS = 5;
const REQUEST_ELEMENT = 1;

function fieldOf(fields: readonly unknown[], command: CommandRow, name: string): unknown {
  return fields[HEAD_ELEMENTS + command.fields.findIndex((field) => field.name === name)];
}

/** Empty for a sequence. */
function freeIdOf(value: unknown): string {
  return typeof value === 'string' ? value : hexOf(value);
}

function owns(site: Site, name: string): boolean {
  return site.machine.shards.owns(Buffer.from(name), 0, name.length);
}

interface Decision {
  readonly site: Site;
  readonly keptUntilUs: number;
  /** The locks that it decides the request for. */
  readonly names: readonly string[];
  /** For a call in a session that was queued: its place. */
  readonly place?: number | undefined;
}

/** A client that knows of no shards names no lock. That cancels only for the shard's own locks. */
function namesOfCancel(site: Site, fields: readonly unknown[]): readonly string[] {
  const isRouted = textOf(fieldOf(fields, Commands.Cancel, 'lock_name')) !== undefined;
  return isRouted ? NAMES : NAMES.filter((name) => owns(site, name));
}

export class Requests {
  readonly once = new Verdict('one effect');
  readonly conditions = new Verdict('expected revisions');
  redirects = 0;
  /** Results that a shard has returned for a name that it no longer owned. */
  foreignReplays = 0;
  private readonly decisions = new Map<string, Decision>();
  /** The tokens that were granted from a queue, by site and place. */
  private readonly grants = new Map<Site, Map<number, number>>();

  constructor(private readonly names: Names) {}

  /** Call it before `names` has the entry. */
  onEntry(site: Site, entry: LedgerEntry): void {
    const grants = this.grants.get(site) ?? new Map<number, number>();
    this.grants.set(site, grants);
    for (const { place, outcome } of entry.completions) {
      if (outcome.code === OutcomeCode.Ok) grants.set(place, outcome.token);
    }
    if (entry.outcomes.length === 0) return;
    const retentionUs = (site.machine.settings.resultRetentionMs - 1) * 1_000;
    const keptUntilUs = entry.madeUs + retentionUs / CLOCK_RATE_MAX;
    for (const [at, { fields }] of operationsOf(entry.data).entries()) {
      const outcome = entry.outcomes[at] as SeenOutcome;
      const [kind, id] = [fields[0], freeIdOf(fields[REQUEST_ELEMENT])];
      if (outcome.code === OutcomeCode.WrongShard) {
        this.redirects += 1;
        continue;
      }
      if (kind === CommandKind.Acquire) this.onAcquire(site, entry, fields, outcome);
      if (kind === CommandKind.Cancel) {
        const target = freeIdOf(fieldOf(fields, Commands.Cancel, 'target'));
        const isNew = target !== '' && this.decisions.get(target)?.site !== site;
        const names = namesOfCancel(site, fields);
        if (isNew) this.decide(target, entry, { site, keptUntilUs, names });
      } else if (kind === CommandKind.Acquire || kind === CommandKind.ForceRelease) {
        const isNew = id !== '' && !outcome.replay && outcome.code !== OutcomeCode.RequestMismatch;
        const command = kind === CommandKind.Acquire ? Commands.Acquire : Commands.ForceRelease;
        const names = [textOf(fieldOf(fields, command, 'name')) ?? ''];
        if (isNew) this.decide(id, entry, { site, keptUntilUs, names });
      }
    }
  }

  private onAcquire(
    site: Site,
    entry: LedgerEntry,
    fields: readonly unknown[],
    { code, replay, revision }: SeenOutcome,
  ): void {
    const field = (name: string): unknown => fieldOf(fields, Commands.Acquire, name);
    const name = textOf(field('name')) ?? '';
    if (replay && !owns(site, name)) this.foreignReplays += 1;
    if (replay || (code !== OutcomeCode.Ok && code !== OutcomeCode.Queued)) return;
    const tag = textOf(field('metadata'));
    if (tag !== undefined && typeof fields[REQUEST_ELEMENT] === 'number') {
      const id = `${tag} for ${name}`;
      if (this.hasLostGrant(this.decisions.get(id), name)) this.decisions.delete(id);
      const place = code === OutcomeCode.Queued ? revision : undefined;
      this.decide(id, entry, { site, keptUntilUs: Infinity, names: [name], place });
    }
    const expected = field('expected_revision');
    if (typeof expected !== 'number') return;
    const last = this.names.of(name).tenures.at(-1)?.token ?? 0;
    const say = (): string =>
      `${name} counts as unchanged since ${expected}, despite token ${last}`;
    this.conditions.demand(last <= expected, say);
  }

  private hasLostGrant(first: Decision | undefined, name: string): boolean {
    if (first?.place === undefined) return false;
    const granted = this.grants.get(first.site)?.get(first.place);
    const { tenures } = this.names.of(name);
    return tenures.some(({ token, untilUs }) => token === granted && untilUs < Infinity);
  }

  private decide(id: string, entry: LedgerEntry, decision: Decision): void {
    const { site, names } = decision;
    const first = this.decisions.get(id);
    const isSameLock = first?.names.some((name) => names.includes(name));
    this.once.demand(
      !first || !isSameLock || first.site.isLost || entry.appliedUs >= first.keptUntilUs,
      () => `I6: ${id} is decided at ${first?.site.name}, and at ${site.name} in ${entry.index}`,
    );
    // A cancel that does not concern the lock must not hide the decision that does.
    if (!first || isSameLock || names.length === 1) this.decisions.set(id, decision);
  }
}
