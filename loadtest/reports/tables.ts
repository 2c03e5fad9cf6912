/** The tables of a benchmark's result, as cells for the text report, the HTML page and the docs. */

import type { PeerResult } from '../peers/compare.js';
import { describeRatios, type EngineRatios } from '../rounds/engines.js';
import type { Summary } from '../rounds/rounds.js';
import { format, formatRange, type Spread } from './spread.js';

export interface Table {
  readonly title: string;
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
  /** Sentences that follow the table. */
  readonly notes: readonly string[];
}

function cells(spread: Spread | undefined): string[] {
  return spread === undefined ? ['', ''] : [format(spread.median), formatRange(spread)];
}

/** The ratio of uWebSockets.js to Node's server, if the run compared them. */
export function engineNotes(report: Summary): string[] {
  const ratios = report['uws_over_node'] as EngineRatios | undefined;
  return ratios === undefined ? [] : [describeRatios(ratios)];
}

function measureTable(report: Summary): Table {
  const { against, measures, repeats } = report;
  const rows = Object.entries(measures).map(([name, measure]) => {
    const other = against && [...cells(against.measures[name]), ...cells(against.ratios[name])];
    return [measure.label, ...cells(measure), ...(other ?? [])];
  });
  const head = against
    ? ['measure', 'this build', 'range', against.commit, 'range', 'ratio', 'range']
    : ['measure', 'median', 'range'];
  const title = repeats.count === 1 ? 'One round' : `Medians of ${repeats.count} rounds`;
  return { title, head, rows, notes: engineNotes(report) };
}

/** A service's settings are given only with the first of its systems. */
function describePeer(peer: PeerResult, at: number, all: readonly PeerResult[]): string {
  const { name, version, settings, durability, own_loader: rate, own_loader_note: note } = peer;
  const reached = rate === null ? '' : ` reached ${format(rate)}/s`;
  const loader = note === '' ? '' : ` Its own load tool${reached}: ${note}.`;
  const service = all[at - 1]?.settings === settings ? '' : `; ${settings}; ${durability}`;
  return `${name}: ${version}${service}.${loader}`;
}

/** Every system of a `peers` run at every number in flight. */
export function peerTable({ comparison = [], losses = [] }: Summary): Table {
  const rows = comparison.map((peer) => [
    `${peer.name}${peer.is_best ? ' (best)' : ''}`,
    format(peer.inflight),
    format(peer.ops_per_second),
    formatRange(peer),
    ...[peer.p50_ms, peer.p99_ms, peer.client_cpu_us_per_op].map(format),
  ]);
  return {
    title: 'Systems',
    head: ['system', 'in flight', 'ops/s', 'range', 'p50 ms', 'p99 ms', 'client CPU µs/op'],
    rows,
    notes: [...comparison.filter((peer) => peer.is_best).map(describePeer), ...losses],
  };
}

export function tablesOf(report: Summary): Table[] {
  return [peerTable(report), measureTable(report)].filter(({ rows }) => rows.length > 0);
}
