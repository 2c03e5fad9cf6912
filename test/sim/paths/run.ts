/**
 * The differential test of the two paths: one seed drives two leaders, of which only one uses runs.
 * After every step, their logs, replies, events, metrics, tallies and digests must be the same.
 */
import type { SeedResult } from '../sweep.js';
import { Observer } from './observer.js';
import { Scene } from './scene.js';

const STEPS = 120;
/** How much of a differing value is shown on each side of the difference. */
const SHOWN = 60;

function describe(got: string, wanted: string): string {
  let at = 0;
  while (got[at] === wanted[at]) at += 1;
  const around = (text: string) => text.slice(Math.max(0, at - SHOWN), at + SHOWN);
  return `with runs …${around(got)}…, without …${around(wanted)}…`;
}

function firstDifference(fast: Scene, general: Scene): string | null {
  const [ofFast, ofGeneral] = [new Observer(fast), new Observer(general)];
  for (let step = 0; step < STEPS; step += 1) {
    fast.step();
    general.step();
    const [got, wanted] = [ofFast.look(), ofGeneral.look()];
    for (const [what, value] of got) {
      if (value === wanted.get(what)) continue;
      return `paths: ${what} of step ${step}: ${describe(value, wanted.get(what) ?? '')}`;
    }
  }
  const { admitted, applied } = general.state.runs;
  return admitted + applied === 0 ? null : 'paths: the fast path was not off';
}

export function runPathsSeed(seed: number): SeedResult {
  const fast = new Scene(seed, true);
  let problem: string | null;
  try {
    problem = firstDifference(fast, new Scene(seed, false));
  } catch (error) {
    problem = `thrown: ${(error as Error).stack}`;
  }
  const { runs, counters, machine } = fast.state;
  return {
    seed,
    problems: problem === null ? [] : [problem],
    operations: counters.applied_operations,
    faults: fast.changes.length,
    faultCounts: new Map(),
    seen: new Map([
      ['fast path', runs.applied],
      ['fast admission', runs.admitted],
      ...fast.outcomes(),
    ]),
    snapshots: {},
    digest: `${machine.revision} ${runs.applied}`,
    trace: () => fast.changes,
  };
}
