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
}

/** Prometheus text format. */
export function metricsText(metrics: DeliveryMetrics): string {
  const { delivered, dead, lag, isSinkAway, writtenAt } = metrics;
  const rows: readonly (readonly [string, string, string, number])[] = [
    ['holdfast_audit_delivered_total', 'counter', 'Events that the sink has taken.', delivered],
    ['holdfast_audit_dead_letters_total', 'counter', 'Events that the sink refused.', dead],
    ['holdfast_audit_lag_revisions', 'gauge', 'Revisions that are not delivered yet.', lag],
    [
      'holdfast_audit_sink_away',
      'gauge',
      '1 while the sink cannot be reached.',
      isSinkAway ? 1 : 0,
    ],
    ['holdfast_audit_report_time_seconds', 'gauge', 'When these metrics were written.', writtenAt],
  ];
  return rows
    .map(([name, kind, help, value]) => {
      return `# HELP ${name} ${help}\n# TYPE ${name} ${kind}\n${name} ${value}\n`;
    })
    .join('');
}

/** Replaces `file` atomically. */
export function writeMetrics(file: string, metrics: DeliveryMetrics): void {
  replaceFile(file, metricsText(metrics));
}
