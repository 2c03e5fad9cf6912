/**
 * The `security` profile: the load of `headline` on three clusters in turn. One is plain, one has
 * TLS and authentication, and one also encrypts its data.
 */

import { NO_SECURITY } from '../cluster/secured.js';
import { sampleOf } from '../meters/sample.js';
import type { BenchOptions } from '../options.js';
import { checksOf, onAll, runInSlices } from '../rounds/slices.js';
import type { Judged, OnNodes, Round } from './run.js';
import { closedLoop } from './run-closed.js';

/** By the report's field. The report itself is that of `secured`. */
const SIDES = {
  plain: NO_SECURITY,
  secured: { hasTlsAndAuth: true, hasEncryption: false },
  encrypted: { hasTlsAndAuth: true, hasEncryption: true },
};

export async function securityRound(
  options: BenchOptions,
  round: Round,
  measure: OnNodes,
): Promise<Judged> {
  const titles = Object.keys(SIDES);
  const choices = Object.values(SIDES).map((security) => ({ security }));
  const judged = await onAll(measure, choices, async (targets) => {
    const sides = targets.map(async (target, at) => [
      { title: titles[at] ?? '', target, load: await closedLoop(target, options) },
    ]);
    return runInSlices(await Promise.all(sides), options.durationS, round.index);
  });
  const results = new Map(titles.map((title, at) => [title, judged[at] as Judged]));
  const own = results.get('secured') as Judged;
  const others = [...results].filter(([side]) => side !== 'secured');
  const extra = Object.fromEntries(others.map(([side, { run }]) => [side, sampleOf(run.window)]));
  const checks = others.flatMap(([side, each]) => checksOf(side, each));
  return { ...own, run: { ...own.run, extra, checks } };
}
