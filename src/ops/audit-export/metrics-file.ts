/**
 * Writes the metrics of `holdfast audit send` for Prometheus's textfile collector. Alerts refer to
 * the metric names, so they must not change.
 */
import { replaceFile } from '../../storage/replace-file.js';

export interface DeliveryMetrics {
  readonly delivered: number;
  readonly dead: number;
  /** Committed revisions that are neither delivered nor dead letters yet. */
  readonly lag: number;
  readonly isSinkAway: boolean;
  /** The wall clock in seconds since 1970. */
  readonly writtenAt: number;
  /** With shards: each that is exported, and whether none of its nodes answers. */
  readonly shards?: readonly { readonly name: string; readonly isAway: boolean }[];
}

/** Prometheus text format. */
export function metricsText(metrics: DeliveryMetrics): string {
  const { delivered, dead, lag, isSinkAway, writtenAt } = metrics;
  const rows: readonly (readonly [string, string, string, number])[] = [
    ['holdfast_audit_delivered_total', 'counter', 'Events that the sink has taken.', delivered],
    ['holdfast_audit_dead_letters_total', 'counter', 'Events that the sink refused.', dead],
    ['holdfast_audit_lag_revisions', 'gauge', 'Events that are not delivered yet.', lag],
    [
      'holdfast_audit_sink_away',
      'gauge',
      '1 while the sink cannot be reached.',
      isSinkAway ? 1 : 0,
    ],
    ['holdfast_audit_report_time_seconds', 'gauge', 'When these metrics were written.', writtenAt],
  ];
  const texts = rows.map(([name, kind, help, value]) => {
    return `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n${name} ${value}\n`;
  });
  return texts.join('') + shardsText(metrics);
}

function shardsText({ shards = [] }: DeliveryMetrics): string {
  if (shards.length === 0) return '';
  const metric = 'holdfast_audit_shard_away';
  const samples = shards.map(
    ({ name, isAway }) => `${metric}{shard="${name}"} ${Number(isAway)}\n`,
  );
  const help = '1 while the events of a shard cannot be read.';
  return `# HELP ${metric} ${help}\n# TYPE ${metric} gauge\n${samples.join('')}`;
}

/** Replaces `file` atomically. */
export function writeMetrics(file: string, metrics: DeliveryMetrics): void {
  replaceFile(file, metricsText(metrics));
}
