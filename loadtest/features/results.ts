/** Turns the slices of `features` into measures and tables. A ratio compares within each round. */
import type { Measure, Measures } from '../reports/measures.js';
import { format, formatRange, pairedRatioOf, spreadOf } from '../reports/spread.js';
import type { Table } from '../reports/tables.js';
import { type Case, FEATURES, type TableName } from './plan.js';

/** One slice. Times and commits are those of a cycle. */
export interface Sample extends Case {
  readonly table: TableName;
  readonly per_second: number;
  readonly client_cpu_us: number;
  readonly nodes_cpu_us: number;
  readonly commits: number;
}

type Place = Case & Pick<Sample, 'table'>;

const LABELS = {
  per_second: 'cycles/s',
  over_lock: '÷ lock',
  client_cpu_us: 'client µs',
  nodes_cpu_us: 'nodes µs',
  commits: 'commits',
  cpu_over_lock: 'CPU/commit ÷ lock',
  over_other: '÷ other build',
} as const;
type Figure = keyof typeof LABELS;

const keyOf = ({ table, client, callers, feature }: Place): string =>
  [table, client, callers, feature].join('.');

function placesOf(samples: readonly Sample[]): Sample[] {
  return [...new Map(samples.map((each) => [keyOf(each), each])).values()];
}

function figuresOf(place: Place, samples: readonly Sample[], others: readonly Sample[]) {
  const of = (field: keyof Sample & Figure, change: Partial<Place> = {}, among = samples) => {
    const key = keyOf({ ...place, ...change });
    return among.filter((each) => keyOf(each) === key).map((each) => each[field]);
  };
  const [rates, lock] = [of('per_second'), { feature: 'lock' } as const];
  // Only a lone caller shares no commit. A read needs none, and counts as one.
  const alone = { callers: 1, ...(place.feature === 'hot' && lock) };
  const perCommit = (change: Partial<Place>): number[] => {
    const commits = of('commits', { ...alone, ...change });
    return commits.map((each, at) => (of('client_cpu_us', change)[at] ?? 0) / Math.max(1, each));
  };
  const hasCommits = of('commits', alone).length > 0;
  return {
    per_second: spreadOf(rates),
    over_lock: pairedRatioOf(rates, of('per_second', lock)),
    client_cpu_us: spreadOf(of('client_cpu_us')),
    nodes_cpu_us: spreadOf(of('nodes_cpu_us')),
    commits: spreadOf(of('commits')),
    ...(hasCommits && { cpu_over_lock: pairedRatioOf(perCommit({}), perCommit(lock)) }),
    ...(others.length > 0 && { over_other: pairedRatioOf(rates, of('per_second', {}, others)) }),
  };
}

/** The names are such as `empty.asyncio.64.ticket.per_second`. */
export function featureMeasures(samples: readonly Sample[], others: readonly Sample[]): Measures {
  const measures = placesOf(samples).flatMap((place) =>
    Object.entries(figuresOf(place, samples, others)).map(([figure, spread]): [string, Measure] => [
      `${keyOf(place)}.${figure}`,
      { label: LABELS[figure as Figure], ...spread },
    ]),
  );
  return Object.fromEntries(measures);
}

export function featureTables(samples: readonly Sample[], measures: Measures): Table[] {
  const places = placesOf(samples);
  const figures = (Object.keys(LABELS) as Figure[]).filter((figure) =>
    places.some((place) => measures[`${keyOf(place)}.${figure}`]),
  );
  const hasOther = figures.includes('over_other');
  const titleOf = ({ client, table }: Place): string => `${client}, ${table} table`;
  const rowOf = (place: Place): string[] => {
    const measure = (figure: Figure) => measures[`${keyOf(place)}.${figure}`];
    const other = measure('over_other');
    return [
      `${place.callers}: ${FEATURES[place.feature].says}`,
      ...figures.map((figure) => format(measure(figure)?.median)),
      ...(other ? [formatRange(other)] : []),
    ];
  };
  return [...new Set(places.map(titleOf))].map((title) => ({
    title,
    head: [
      'callers: feature',
      ...figures.map((each) => LABELS[each]),
      ...(hasOther ? ['range'] : []),
    ],
    rows: places.filter((place) => titleOf(place) === title).map(rowOf),
    notes: ['Times and commits are those of a cycle. A commit is that of one log entry.'],
  }));
}
