/**
 * `--against` with `--slices`: a cluster of each build stays up, and they get the same load in
 * turn.
 */
import { MS_PER_S } from '../../src/collections/units.js';
import { type Window, warmUpMsFor } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { inTurn, type Judged, type OnNodes, type Round } from '../profiles/run.js';
import { slicedLoad, slicedNodes } from '../profiles/sliced-profiles.js';
import type { Measure, Measures } from '../reports/measures.js';
import { pairedRatioOf, spreadOf } from '../reports/spread.js';
import { type ChargedSlice, chargedSlice, type Figures, LABELS } from './charged-slice.js';
import { buildCommit } from './other-build.js';
import { checksOf, onAll, type Part, recordSlices } from './slices.js';
import { snapshotRound } from './snapshot-round.js';

/** By round. */
export type SlicesOfBuilds = Readonly<Record<'own' | 'other', readonly Figures[]>>;

/** Warms up in slices too, and then adds the slice of each round to its part's list. */
async function alternate(
  slices: ReadonlyMap<Part, ChargedSlice[]>,
  { durationS, rounds, profile }: BenchOptions,
): Promise<Window[]> {
  const parts = [...slices.keys()];
  const sliceMs = durationS * MS_PER_S;
  for (const { load } of parts) await load.open();
  const usualMs = warmUpMsFor(durationS * rounds);
  const warmUpsMs = parts.map(({ target, title }) => target.beginWarmUp(title, usualMs));
  for (let leftMs = Math.max(...warmUpsMs); leftMs > 0; leftMs -= sliceMs) {
    for (const part of parts) await chargedSlice(part, Math.min(leftMs, sliceMs));
  }
  return recordSlices(slices, durationS * rounds, async () => {
    for (let round = 0; round < rounds; round += 1) {
      if (profile === 'node-cpu') {
        for (const [part, sum] of await snapshotRound(parts, sliceMs)) slices.get(part)?.push(sum);
        continue;
      }
      for (const part of inTurn(parts, round))
        slices.get(part)?.push(await chargedSlice(part, sliceMs));
    }
  });
}

/** Runs all rounds. The report itself is that of this build. */
export async function slicedRound(
  options: BenchOptions,
  _: Round,
  measure: OnNodes,
): Promise<Judged> {
  const build = buildCommit(options.against ?? '');
  const choices = [{}, { program: build.command, ioThreads: null }];
  const slices = new Map<Part, ChargedSlice[]>();
  const judged = await onAll(slicedNodes(options, measure), choices, async (targets) => {
    for (const [at, target] of targets.entries()) {
      const load = await slicedLoad(target, options, at === 0 ? null : build);
      slices.set({ title: at === 0 ? 'this build' : build.commit, target, load }, []);
    }
    return alternate(slices, options);
  });
  const [ours, theirs] = judged as [Judged, Judged];
  const { errors } = theirs.run.window.meter;
  const checks = [
    ...checksOf(build.commit, theirs),
    { name: `${build.commit}: errors`, isKept: errors === 0, detail: `${errors} in all slices` },
  ];
  const [own, other] = [...slices.values()].map((each) => each.map(({ figures }) => figures));
  const shape = options.profile === 'client' ? { connections: 1 } : {};
  return { ...ours, run: { ...ours.run, extra: { slices: { own, other } }, checks, shape } };
}

/** Each ratio is the median of the ratios within the rounds. */
export function compareSlices(
  { own, other }: SlicesOfBuilds,
  commit: string,
): { measures: Measures; against: { commit: string; measures: Measures; ratios: Measures } } {
  const measures: Record<string, Measure> = {};
  const against = { commit, measures: { ...measures }, ratios: { ...measures } };
  for (const [name, label] of Object.entries(LABELS) as [keyof Figures, string][]) {
    if ([...own, ...other].some((figures) => figures[name] === null)) continue;
    const values = own.map((figures) => Number(figures[name]));
    const divisors = other.map((figures) => Number(figures[name]));
    measures[name] = { label, ...spreadOf(values) };
    against.measures[name] = { label, ...spreadOf(divisors) };
    against.ratios[name] = { label, ...pairedRatioOf(values, divisors) };
  }
  return { measures, against };
}
