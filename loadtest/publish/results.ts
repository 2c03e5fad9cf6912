/** The published measurements, as results.json stores them. All runs are from one commit. */
import { readFileSync, writeFileSync } from 'node:fs';
import { projectFile } from '../../test/repo/paths.js';
import type { Machine } from '../meters/machine.js';
import type { PeerResult } from '../peers/compare.js';
import type { Spread } from '../reports/spread.js';
import type { RunName } from './plan.js';
import type { Attempt } from './sustained.js';

const RESULTS_FILE = 'loadtest/publish/results.json';

export interface RunResult {
  readonly command: string;
  /** Absent for `network` and `features`. */
  readonly synced_appends_per_second?: number;
  /** The median, minimum and maximum over the rounds. */
  readonly measures: Readonly<Record<string, readonly number[]>>;
  /** Of `peers`; otherwise empty. */
  readonly systems: readonly PeerResult[];
  /** Of `languages`, `java` and `network`; otherwise empty. */
  readonly versions: readonly string[];
  /** Present if the run was on another machine than the first run. */
  readonly measured_on?: Origin;
}

export type Origin = Pick<Results, 'commit' | 'date' | 'machine'>;

export interface Results {
  readonly commit: string;
  readonly version: string;
  readonly date: string;
  readonly machine: Machine;
  readonly node_flags: string;
  readonly runs: Readonly<Record<RunName, RunResult>>;
  readonly sustained: readonly Attempt[];
  /** Present if the sustained rate was measured apart from the runs. */
  readonly sustained_on?: Origin;
}

/** The result of a search for the sustained rate alone. */
export type Search = Required<Pick<Results, 'sustained' | 'sustained_on'>>;

export function readResults(): Results {
  return JSON.parse(readFileSync(projectFile(RESULTS_FILE), 'utf8')) as Results;
}

/** Writes each list of numbers on one line. */
export function writeResults(results: Results): void {
  const indented = JSON.stringify(results, null, 2);
  const text = indented.replace(/\[\n[^"[\]{]*\]/g, (numbers) => numbers.replace(/\s/g, ''));
  writeFileSync(projectFile(RESULTS_FILE), `${text}\n`);
}

/** Throws if the run lacks the measure, so that no page has an empty cell. */
export function measureOf({ command, measures }: RunResult, name: string): Spread {
  const [median, min, max] = measures[name] ?? [];
  if (median === undefined || min === undefined || max === undefined) {
    throw new Error(`${command} did not measure ${name}`);
  }
  return { median, min, max };
}
