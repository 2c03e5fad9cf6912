/** What a profile is given for one round, and what it returns. */

import type { NodeChoices, Target } from '../cluster/target.js';
import type { Check, Verdict } from '../cluster/verdict.js';
import type { Latency } from '../meters/latency.js';
import type { Meter } from '../meters/meter.js';
import type { Window } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import type { LoadShape } from '../reports/report.js';
import type { OtherBuild } from '../rounds/other-build.js';
import type { WarmUps } from '../rounds/warm-ups.js';

export interface Round {
  /** From 0. */
  readonly index: number;
  /** The build whose nodes and client are measured; null for this one. */
  readonly build: OtherBuild | null;
  readonly warmUps: WarmUps;
}

export interface Measured {
  /** The window that the report covers. */
  readonly window: Window;
  /** Of every load that ran on the cluster. */
  readonly meters: readonly Meter[];
  /** Further fields of the report. */
  readonly extra: Readonly<Record<string, unknown>>;
  readonly checks: readonly Check[];
  /** Clients retried with the same request id, or abandoned a request in flight. */
  readonly isRepeating: boolean;
  /** Where the window's load differs from the options. */
  readonly shape?: Partial<LoadShape>;
  /** The latencies of each load by its title, if the round compares several. */
  readonly latencies?: ReadonlyMap<string, Latency>;
}

export interface Judged {
  readonly run: Measured;
  readonly verdict: Verdict;
  readonly nodes: number;
}

export type Runner = (target: Target, options: BenchOptions, round: Round) => Promise<Measured>;

/** Runs a profile on new nodes, checks it and stops them. */
export type OnNodes = (runner: Runner, choices?: Partial<NodeChoices>) => Promise<Judged>;

/** The result of a round with one load and no checks of its own. */
export function plain(window: Window, extra: Readonly<Record<string, unknown>> = {}): Measured {
  return { window, meters: [window.meter], extra, checks: [], isRepeating: false };
}

/** Reverses the order in every other round, so that a drifting machine favours no item. */
export function inTurn<Item>(items: readonly Item[], roundIndex: number): readonly Item[] {
  return roundIndex % 2 === 0 ? items : [...items].reverse();
}
