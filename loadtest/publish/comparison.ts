/** Sets each client beside the other services that ran in the same interleaved run. */
import {
  LANGUAGES,
  type Language,
  type MANY_CALLERS,
  SERVICES,
  type Service,
} from '../languages/plan.js';
import { SYSTEMS, type SystemKey } from '../peers/systems.js';
import type { Spread } from '../reports/spread.js';
import { measureOf, type Results } from './results.js';

export type Callers = 1 | typeof MANY_CALLERS;

export interface Figures {
  readonly service: string;
  /** Operations a second. */
  readonly rate: Spread;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export interface Group {
  readonly client: string;
  readonly own: Figures;
  readonly others: readonly Figures[];
}

export const DURABLE_REDLOCK = 'Redlock with fsync';
export const VOLATILE_REDLOCK = 'Redlock in memory';

/** Throws if the system was skipped. */
export function systemFigures(
  results: Results,
  service: string,
  key: SystemKey,
  inflight: number,
): Figures {
  const { name } = SYSTEMS[key];
  const { systems } = results.runs.libraries;
  const found = systems.find((each) => each.name === name && each.inflight === inflight);
  if (found === undefined) throw new Error(`${name} was not measured with ${inflight} in flight`);
  const rate = { median: found.ops_per_second, min: found.min, max: found.max };
  return { service, rate, p50Ms: found.p50_ms, p99Ms: found.p99_ms };
}

function typescript(results: Results, callers: Callers): Group {
  const of = (service: string, key: SystemKey): Figures =>
    systemFigures(results, service, key, callers);
  return {
    client: 'TypeScript',
    own: of('Holdfast', 'client'),
    others: [
      of(DURABLE_REDLOCK, 'node-redlock'),
      of(VOLATILE_REDLOCK, 'node-redlock-volatile'),
      of('etcd', 'etcd3'),
    ],
  };
}

function inLanguage({ runs }: Results, language: Language, callers: Callers): Group {
  const key = `${language.key}_${callers}`;
  const of = (id: Service): Figures => {
    const service = SERVICES[id];
    const measure = (part: string): Spread => measureOf(runs.languages, `${key}${part}_on_${id}`);
    // This profile counts locks, and a lock is two operations.
    const { median, min, max } = measure('');
    const rate = { median: 2 * median, min: 2 * min, max: 2 * max };
    return { service, rate, p50Ms: measure('_p50_ms').median, p99Ms: measure('_p99_ms').median };
  };
  return { client: language.name, own: of('holdfast'), others: language.others.map(of) };
}

function http({ runs }: Results, callers: Callers): Group {
  const run = callers === 1 ? runs.httpOne : runs.httpMany;
  const of = (service: string, prefix: string): Figures => ({
    service,
    rate: measureOf(run, `${prefix}ops_per_second`),
    p50Ms: measureOf(run, `${prefix}p50_ms`).median,
    p99Ms: measureOf(run, `${prefix}p99_ms`).median,
  });
  return { client: 'HTTP', own: of('Holdfast', ''), others: [of('etcd', 'etcd_')] };
}

export function groupsOf(results: Results, callers: Callers): Group[] {
  const languages = LANGUAGES.toReversed().map((each) => inLanguage(results, each, callers));
  return [...languages, http(results, callers), typescript(results, callers)];
}
