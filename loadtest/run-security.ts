/**
 * The `security` profile: the load of `headline` on three clusters in turn. One is plain, one has
 * TLS and authentication, and one also encrypts its data.
 */
import type { BenchOptions } from './options.js';
import { inTurn, type Judged, type OnNodes, type Round, type Runner } from './run.js';
import { runClosed } from './run-closed.js';
import { sampleOf } from './sample.js';
import { NO_SECURITY } from './secured.js';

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
  const results = new Map<string, Judged>();
  for (const [side, security] of inTurn(Object.entries(SIDES), round.index)) {
    const runner: Runner = (target) => runClosed(target, { ...options, profile: side });
    results.set(side, await measure(runner, { security }));
  }
  const own = results.get('secured') as Judged;
  const others = [...results].filter(([side]) => side !== 'secured');
  const extra = Object.fromEntries(others.map(([side, { run }]) => [side, sampleOf(run.window)]));
  const checks = others.flatMap(([side, { verdict }]) =>
    verdict.checks.map((check) => ({ ...check, name: `${side}: ${check.name}` })),
  );
  return { ...own, run: { ...own.run, extra, checks } };
}
