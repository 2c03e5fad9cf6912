/** Checks the alert rules, the Grafana dashboard and the degradation table against the metrics. */

import { existsSync, readFileSync } from 'node:fs';
import t from 'tap';
import { ReplicaMetrics } from '../../../src/replica/metrics.js';
import { DEGRADATION } from '../../docs/generate/degradation.js';
import { projectFile } from '../../repo/paths.js';
import { metricsText } from './metrics-text.js';

const ALERTS = projectFile('docs/monitoring/alerts.yml');
const BOARD = projectFile('docs/monitoring/grafana.json');

/** The names of all series, including the three of each histogram. */
function seriesIn(text: string): Set<string> {
  const names = new Set<string>();
  for (const [, name = '', kind] of text.matchAll(/^# TYPE (\S+) (\S+)$/gm)) {
    names.add(name);
    if (kind !== 'histogram') continue;
    for (const ending of ['_bucket', '_count', '_sum']) names.add(name + ending);
  }
  return names;
}

function namesIn(text: string): Set<string> {
  return new Set(text.match(/\b(?:holdfast|process)_[a-z0-9_]+/g) ?? []);
}

t.test('operations and histograms are counted, by operation and code', async (t) => {
  const text = await metricsText();
  t.match(text, /^holdfast_operations_total\{operation="acquire",code="OK"\} 1$/m);
  t.match(text, /^holdfast_operations_total\{operation="acquire",code="LOCK_BUSY"\} 1$/m);
  t.match(text, /^holdfast_operation_duration_seconds_count\{operation="acquire"\} 2$/m);
  t.match(
    text,
    /^holdfast_operation_duration_seconds_bucket\{operation="acquire",le="0.0025"\} 0$/m,
  );
  t.match(
    text,
    /^holdfast_operation_duration_seconds_bucket\{operation="acquire",le="0.005"\} 2$/m,
  );
  t.match(
    text,
    /^holdfast_operation_duration_seconds_bucket\{operation="acquire",le="\+Inf"\} 2$/m,
  );
  t.match(text, /^holdfast_operation_duration_seconds_sum\{operation="acquire"\} 0.006$/m);
  t.match(text, /^holdfast_leases_ended_total\{cause="expired"\} 1$/m);
  t.match(text, /^holdfast_leases_ended_total\{cause="forced"\} 0$/m, 'so that the first rises');
  for (const operation of ['force_release', 'disable', 'enable', 'expire_session', 'token_add']) {
    t.match(text, `holdfast_operations_total{operation="${operation}",code="OK"} 0\n`);
  }
  t.match(text, /^holdfast_fencing_refusals_total 3$/m);
  t.match(text, /^holdfast_hot_lock_ratio\{rank="2"\} 0.25$/m);
  t.match(text, /^holdfast_disabled_rules 2$/m);
  t.match(text, /^holdfast_log_append_duration_seconds_sum 0.003$/m);
  t.match(text, /^holdfast_lease_hold_seconds_sum 1.5$/m);
  t.match(text, /^holdfast_pending_age_seconds 0.007$/m);
  t.match(text, /^holdfast_zone_majority 1$/m);
  t.match(text, /^holdfast_scrub_faults 1$/m);
  t.match(text, /^holdfast_scrub_age_seconds 8$/m);
  t.match(text, /^holdfast_scrub_passes_failed_total 1$/m);
});

t.test('peers, circuits, spans and the build are reported', async (t) => {
  const text = await metricsText();
  t.match(text, /^holdfast_peer_last_contact_seconds\{peer="2"\} 0.25$/m);
  t.match(text, /^holdfast_quorum_round_trip_seconds 0.07$/m);
  t.notMatch(text, /peer="9"/, 'a removed member is not reported');
  t.match(text, /^holdfast_spans_total\{state="sent"\} 7$/m);
  t.match(text, /^holdfast_spans_total\{state="failed"\} 8$/m);
  t.match(text, /^holdfast_spans_total\{state="dropped"\} 9$/m);
  t.match(text, /^holdfast_circuit_open\{dependency="majority"\} 0$/m, 'somebody leads');
  t.match(text, /^holdfast_circuit_open\{dependency="event history"\} 1$/m);
  t.match(text, /^holdfast_circuit_open\{dependency="span collector"\} 1$/m);
  t.match(text, /^holdfast_build_info\{version="1.2.3",node_version="v\d+\.\d+\.\d+"\} 1$/m);
  t.match(text, /^holdfast_heap_limit_bytes \d{8,}$/m);
  t.match(text, /^process_start_time_seconds \d{10}/m);
  t.match(text, /^holdfast_audit_sink_away 1$/m);
  t.match(text, /^holdfast_audit_lag_revisions 2$/m);
  const rows = new Set(DEGRADATION.map(({ dependency }) => dependency));
  for (const [, dependency = ''] of text.matchAll(/^holdfast_circuit_open\{dependency="(.*?)"/gm)) {
    t.ok(rows.has(dependency), `${dependency} is a row of the degradation table`);
  }
});

t.test('an entry that another leader proposed is not counted as a decision', async (t) => {
  const meters = new ReplicaMetrics();
  meters.onApplied(38, 0);
  meters.onEntry(-1);
  t.same(meters.decisions.filter(Boolean), []);
  meters.onApplied(38, 0);
  meters.onEntry(1);
  t.equal(meters.decisions[38]?.count, 1, 'the first one is not counted later either');
});

t.test('alerts and panels use existing metrics, and each alert has a runbook', async (t) => {
  const series = seriesIn(await metricsText());
  const alerts = readFileSync(ALERTS, 'utf8');
  const board = readFileSync(BOARD, 'utf8');
  t.ok(JSON.parse(board).panels.length > 10);
  for (const name of [...namesIn(alerts), ...namesIn(board)]) t.ok(series.has(name), name);
  const count = (alerts.match(/- alert: /g) ?? []).length;
  t.ok(count > 10);
  const runbooks = [...alerts.matchAll(/runbook: docs\/operations\/runbooks\.md#/g)];
  t.equal(runbooks.length, count, 'each has one');
});

t.test('the degradation table names metrics, files and tests that exist', async (t) => {
  const series = seriesIn(await metricsText());
  for (const { dependency, metric, code, test } of DEGRADATION) {
    if (metric !== '') t.ok(series.has(metric), `${dependency}: ${metric}`);
    t.ok(existsSync(projectFile(code)), code);
    t.ok(existsSync(projectFile(test)), `${dependency} is provoked by ${test}`);
  }
});
