/** Summarises the scenes of the `network` profile over its rounds, as measures and as tables. */
import type { Measure, Measures } from '../reports/measures.js';
import { format, spreadOf } from '../reports/spread.js';
import type { Table } from '../reports/tables.js';
import { ARRANGEMENTS, arrangedName, OUTAGES, REFERENCE_SCENE, SCENE_GROUPS } from './plan.js';
import type { Figures } from './timeline.js';

export interface Sample {
  /** From 1. */
  readonly round: number;
  readonly scene: string;
  readonly client: string;
  readonly figures: Figures;
}

/** The counts, which tables add up because a median would hide a rare one. */
const COUNTS = /^(lost.*|errors|closed|dials|elections|stalls|batches|sequences)$/;
const TOTALS = ['lost_3s', 'lost_5s', 'lost_10s', 'errors', 'elections', 'batches', 'sequences'];
const COLUMNS: Readonly<Record<keyof typeof SCENE_GROUPS, readonly string[]>> = {
  outages: [
    'gap_ms',
    'burst_gap_ms',
    'over_killed_ms',
    'over_plain_ms',
    'wait_ms',
    'watch_ms',
    'call_ms',
    'return_ms',
    ...TOTALS,
  ],
  conditions: [
    'gap_ms',
    'p50_ms',
    'closed',
    'connections_added',
    'dials',
    'leader_percent',
    'return_ms',
    ...TOTALS,
  ],
  loads: ['ops_per_second', 'p50_ms', 'p99_ms', 'stalls', 'dials', 'lost', 'errors', 'elections'],
};

/** The value of each round, by `SCENE.CLIENT.FIGURE`. */
function seriesOf(samples: readonly Sample[]): Map<string, number[]> {
  const series = new Map<string, number[]>();
  for (const { scene, client, figures } of samples) {
    for (const [figure, value] of Object.entries(figures)) {
      const name = `${scene}.${client}.${figure}`;
      series.set(name, [...(series.get(name) ?? []), value]);
    }
  }
  for (const { scene, client } of samples) {
    const compare = (figure: string, other: string): void => {
      const base = series.get(`${other}.${client}.gap_ms`);
      if (base === undefined || other === scene) return;
      const gaps = series.get(`${scene}.${client}.gap_ms`) as number[];
      const excess = gaps.map((gapMs) => gapMs - spreadOf(base).median);
      series.set(`${scene}.${client}.${figure}`, excess);
    };
    if (scene in OUTAGES) compare('over_killed_ms', REFERENCE_SCENE);
    compare('over_plain_ms', scene.split('+')[0] as string);
  }
  return series;
}

export function networkMeasures(samples: readonly Sample[]): Measures {
  const entries = [...seriesOf(samples)].map(([name, values]): [string, Measure] => {
    return [name, { label: name.replaceAll('.', ', '), ...spreadOf(values) }];
  });
  return Object.fromEntries(entries);
}

function shown(value: number): string {
  return value === Infinity ? 'never' : format(value);
}

function cell(figure: string, values: readonly number[] | undefined): string {
  if (values === undefined) return '';
  if (COUNTS.test(figure)) return format(values.reduce((sum, value) => sum + value));
  const { median, max } = spreadOf(values);
  const hasWorst = figure === 'gap_ms' && values.length > 1;
  return hasWorst ? `${shown(median)} (${shown(max)})` : shown(median);
}

/** A line of progress. */
export function describeSample({ scene, client, figures }: Sample): string {
  const told = Object.entries(figures).filter(([name, value]) => value > 0 || !COUNTS.test(name));
  return `${scene}, ${client}: ${told.map(([name, value]) => `${name} ${shown(value)}`).join(' ')}`;
}

export function networkTables(samples: readonly Sample[], commit: string): Table[] {
  const series = seriesOf(samples);
  const rounds = new Set(samples.map(({ round }) => round)).size;
  const note = `Medians of ${rounds} rounds, with the longest gap in brackets. Counts are totals.`;
  const tables = Object.entries(SCENE_GROUPS).map(([group, scenes]): Table => {
    const columns = COLUMNS[group as keyof typeof SCENE_GROUPS];
    const rows = scenes
      .flatMap((scene) => ARRANGEMENTS.map((each) => arrangedName(scene, each)))
      .flatMap((scene) => samples.filter((each) => each.scene === scene && each.round === 1))
      .map(({ scene, client }) => [
        `${scene}, ${client}`,
        ...columns.map((figure) => cell(figure, series.get(`${scene}.${client}.${figure}`))),
      ]);
    const head = ['scene, client', ...columns];
    return { title: `${commit}: ${group}`, head, rows, notes: rounds > 1 ? [note] : [] };
  });
  return tables.filter(({ rows }) => rows.length > 0);
}
