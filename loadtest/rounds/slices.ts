/**
 * Compares loads on clusters that all run at once, by giving each side the machine for a second in
 * turn. The speed of a shared machine changes within seconds, so whole runs in turn cannot show a
 * difference of ten per cent.
 */

import type { NodeChoices, Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import type { Load } from '../loads/load.js';
import { type CpuTime, cpuSince, cpuSum, ownCpu } from '../meters/gauges.js';
import { record, sleep, type Window, warmUp, warmUpMsFor } from '../meters/window.js';
import { inTurn, type Judged, type OnNodes, plain } from '../profiles/run.js';

const MS_PER_S = 1_000;
/** After a slice, followers get this long to catch up, so that they do not slow the next side. */
export const REST_MS = 100;

/** The load must be able to start again after it has stopped. */
export interface Part {
  readonly title: string;
  readonly target: Target;
  readonly load: Load;
}

/** Starts a cluster for each choice. `work` resolves with a window for each, in the same order. */
export async function onAll(
  measure: OnNodes,
  choices: readonly Partial<NodeChoices>[],
  work: (targets: readonly Target[]) => Promise<Window[]>,
): Promise<Judged[]> {
  const judged: Judged[] = [];
  let windows: Window[] = [];
  const startFrom = async (targets: readonly Target[]): Promise<void> => {
    const at = targets.length;
    if (at === choices.length) windows = await work(targets);
    else {
      judged[at] = await measure(async (target) => {
        await startFrom([...targets, target]);
        return plain(windows[at] as Window);
      }, choices[at]);
    }
  };
  await startFrom([]);
  return judged;
}

export function checksOf(title: string, { verdict }: Judged): Check[] {
  return verdict.checks.map((check) => ({ ...check, name: `${title}: ${check.name}` }));
}

export interface Slice {
  readonly ms: number;
  readonly cpu: CpuTime;
}

export async function runSlice({ load }: Part, during: () => Promise<void>): Promise<Slice> {
  const cpu = (): CpuTime => load.cpu?.() ?? ownCpu();
  const [before, beganMs] = [cpu(), performance.now()];
  load.start();
  await during();
  await load.stop();
  return { ms: performance.now() - beganMs, cpu: cpuSince(cpu(), before) };
}

/** The parts of one side run together. Resolves with a window for each part, side by side. */
export async function runInSlices(
  sides: readonly (readonly Part[])[],
  seconds: number,
  roundIndex: number,
): Promise<Window[]> {
  const parts = sides.flat();
  for (const { load } of parts) await load.open();
  for (const side of inTurn(sides, roundIndex)) {
    const warm = ({ target, title }: Part) => warmUp(target, warmUpMsFor(seconds), title);
    await Promise.all(side.map((part) => runSlice(part, () => warm(part))));
  }
  const slices = new Map(parts.map((part) => [part, [] as Slice[]]));
  const count = Math.ceil(seconds);
  const wait = (): Promise<void> => sleep((seconds * MS_PER_S) / count);
  const alternate = async (): Promise<void> => {
    for (let turn = 0; turn < count; turn += 1) {
      for (const side of inTurn(sides, roundIndex + turn)) {
        await Promise.all(
          side.map(async (part) => slices.get(part)?.push(await runSlice(part, wait))),
        );
        await sleep(REST_MS);
      }
    }
  };
  return recordSlices(slices, seconds, alternate);
}

/** Records every part while `alternate` runs and adds their slices. Then it closes the loads. */
export async function recordSlices(
  slices: ReadonlyMap<Part, readonly Slice[]>,
  seconds: number,
  alternate: () => Promise<void>,
): Promise<Window[]> {
  const parts = [...slices.keys()];
  const windows: Window[] = [];
  const recordFrom = async (at: number): Promise<void> => {
    const part = parts[at];
    if (part === undefined) return alternate();
    const window = await record(part.target, part.load, seconds, part.title, () =>
      recordFrom(at + 1),
    );
    const own = slices.get(part) ?? [];
    const activeS = own.reduce((sum, { ms }) => sum + ms, 0) / MS_PER_S;
    const client = cpuSum(own.map(({ cpu }) => cpu));
    windows[at] = { ...window, seconds: activeS, readingSeconds: activeS, client };
  };
  await recordFrom(0);
  for (const { load } of parts) await load.close();
  return windows;
}
