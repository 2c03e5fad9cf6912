/**
 * Runs the naive and the production machine on one log, and compares them after every command and
 * entry. A difference is reported with the whole log.
 */

import { FEATURE_LEVEL_MAX } from '../../src/schema/commands.js';
import { FEATURE_LEVEL_PRIMITIVES } from '../../src/schema/primitives.js';
import type { Coverage } from './coverage.js';
import { type DraftEntry, type DraftLog, type LogKind, NAMES } from './drafts.js';
import { InvariantChecker } from './invariants.js';
import { Meetings } from './meetings.js';
import type { ModelCommand, ModelOutcome, ModelStep } from './model-types.js';
import { cycleFault, withoutCycle } from './naive-deadlock.js';
import { NaiveMachine } from './naive-machine.js';
import { accessText } from './naive-records.js';
import { lookUp, useOf } from './naive-snapshot.js';
import { ProductionMachine } from './production-machine.js';
import { accessTextOf, checkUsage, policiesOf, readUse } from './production-views.js';
import { LogHistory, resolveDraft, roundUp } from './resolve-draft.js';
import { checkState } from './state-invariants.js';

/** One entry as it was applied. */
export interface PlainEntry {
  readonly stamp: number;
  readonly featureLevel: number;
  readonly commands: ModelCommand[];
}

/** A log, one line for each entry and command. */
export function describeLog(entries: readonly PlainEntry[]): string {
  const lines: string[] = [];
  for (const { stamp, featureLevel, commands } of entries) {
    lines.push(`entry at ${stamp} of level ${featureLevel}`);
    for (const command of commands) lines.push(`  ${JSON.stringify(command)}`);
  }
  return lines.join('\n');
}

/** Where two plain values differ, one line for each place. */
export function differences(got: unknown, wanted: unknown, place: string): string[] {
  if (Object.is(got, wanted)) return [];
  const areObjects = typeof got === 'object' && typeof wanted === 'object';
  if (!areObjects || got === null || wanted === null) {
    return [`${place}: got ${JSON.stringify(got)}, wanted ${JSON.stringify(wanted)}`];
  }
  const keys = new Set([...Object.keys(got), ...Object.keys(wanted)]);
  return [...keys].flatMap((key) => {
    const inGot: unknown = Reflect.get(got, key);
    return differences(inGot, Reflect.get(wanted, key), `${place}.${key}`);
  });
}

function demandSame(got: unknown, wanted: unknown, place: string, about?: ModelCommand): void {
  if (JSON.stringify(got) === JSON.stringify(wanted)) return;
  const lines = differences(got, wanted, place);
  if (about !== undefined) lines.push(`about ${JSON.stringify(about)}`);
  throw new Error(lines.join('\n'));
}

/** A log of ordinary locks passes through levels 1, 3 and 5 on its way to the newest. */
function levelAt(entry: number, kind: LogKind): number {
  if (kind === 'access') return FEATURE_LEVEL_MAX;
  if (kind === 'primitives') return entry < 2 ? 5 : FEATURE_LEVEL_MAX;
  if (entry < 12) return 1;
  if (entry < 60) return 3;
  return entry < 90 ? 5 : FEATURE_LEVEL_MAX;
}

/** Runs both machines through one log. */
export class Comparison {
  readonly naive: NaiveMachine;
  readonly production: ProductionMachine;
  /** What was applied so far. */
  readonly entries: PlainEntry[] = [];
  private readonly history: LogHistory;
  private readonly meetings = new Meetings();
  private invariants = new InvariantChecker();
  private readonly kind: LogKind;
  private now: number;

  constructor({ kind, settings, gridMs, startMs }: Omit<DraftLog, 'entries'>) {
    this.kind = kind;
    this.history = new LogHistory(gridMs);
    this.now = startMs;
    this.naive = new NaiveMachine(settings);
    this.production = new ProductionMachine(settings);
  }

  /** Makes both machines, which must be empty, those of a restored cluster. */
  restore(graceMs: number): void {
    const { naive, production } = this;
    production.apply(this.now, []);
    production.restore({ unixSeconds: 0, ageSeconds: 0, revisionFloor: 0, graceMs });
    naive.revision = 2 ** 40;
    naive.sharedFloor = naive.revision;
    naive.grantsFrom = this.now + graceMs;
    this.invariants = new InvariantChecker(naive.revision, naive.grantsFrom);
  }

  /** The whole log so far, for a report. */
  describe(): string {
    return describeLog(this.entries);
  }

  /** Applies one entry to both; throws with the whole log at the first difference. */
  applyEntry(draft: DraftEntry, coverage: Coverage, revisionFloor = 0): void {
    this.now += roundUp(draft.advanceMs, this.history.gridMs);
    const commands: ModelCommand[] = [];
    const featureLevel = levelAt(this.entries.length, this.kind);
    this.entries.push({ stamp: this.now, featureLevel, commands });
    try {
      const step = this.compareEntry(draft, commands, featureLevel, revisionFloor);
      coverage.addStep(commands, step);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new Error(`${reason}\n${describeLog(this.entries)}`);
    }
  }

  /** A list, page by page, is in byte order and shows every lock that is in use. */
  private compareLists(): void {
    const { naive } = this;
    const busy = [...naive.leases, ...naive.delays, ...naive.waits].flatMap(({ names }) => names);
    const names = [...new Set(busy)].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
    const prefix = `a${naive.now % 2 === 0 ? '/' : ''}`;
    const wanted = names.filter((name) => name.startsWith(prefix));
    demandSame(this.production.list('', 2), names, 'list of all');
    demandSame(this.production.list(prefix, 1), wanted, `list of ${prefix}`);
  }

  private compareEntry(
    draft: DraftEntry,
    commands: ModelCommand[],
    featureLevel: number,
    revisionFloor: number,
  ): ModelStep {
    const wanted: ModelOutcome[] = [];
    const got: ModelOutcome[] = [];
    const { restartsGrace } = draft;
    this.naive.beginEntry(this.now, featureLevel, revisionFloor, restartsGrace);
    this.production.beginEntry(this.now, featureLevel, revisionFloor, restartsGrace);
    if (restartsGrace) this.invariants.grantsFrom = this.naive.grantsFrom;
    for (const pick of draft.drafts) {
      const command = resolveDraft(this.naive, this.history, pick);
      commands.push(command);
      const met = this.kind === 'primitives' ? this.meetings.before(this.naive, command) : null;
      const answered = this.production.applyCommand(command);
      const outcome = withoutCycle(answered);
      const wantedOutcome = this.naive.applyCommand(command);
      demandSame(outcome, wantedOutcome, 'outcome');
      demandSame(cycleFault(this.naive, command, answered), '', `cycle ${answered.blob}`);
      met?.(outcome);
      this.history.record(command, outcome);
      got.push(outcome);
      wanted.push(wantedOutcome);
    }
    const wantedStep = this.naive.endEntry(wanted);
    const step = this.production.endEntry(got);
    demandSame(step, wantedStep, 'entry');
    for (const name of NAMES) {
      demandSame(this.production.get(name), this.naive.get(name), `read of ${name}`);
      if (featureLevel < FEATURE_LEVEL_PRIMITIVES) continue;
      demandSame(readUse(this.production.machine, name), useOf(this.naive, name), `use of ${name}`);
    }
    for (const command of commands) {
      const { state, outcome } = this.production.lookup(command);
      const found = { state, outcome: withoutCycle(outcome) };
      demandSame(found, lookUp(this.naive, command), 'lookup', command);
    }
    this.compareLists();
    if (this.kind === 'access') {
      const { machine } = this.production;
      demandSame(accessTextOf(machine.access), accessText(this.naive.access), 'access');
      demandSame(machine.settings, this.naive.settings, 'settings');
      checkUsage(machine);
    }
    if (this.kind === 'primitives') {
      demandSame(policiesOf(this.production.machine), this.naive.policies, 'policies');
      checkUsage(this.production.machine);
    }
    this.invariants.check(step, this.now);
    checkState(this.naive);
    for (const [what, id] of this.naive.issued) {
      if (what === 'lease') this.history.tokens.push(id);
    }
    return step;
  }
}
