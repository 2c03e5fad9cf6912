/** Each alert rule can ring, also those that no drill brings about: series by hand, to promtool. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { projectFile } from '../../repo/paths.js';
import { metricsText } from '../../unit/observe/metrics-text.js';

const RULES = projectFile('docs/monitoring/alerts.yml');
const MINUTES = 30;
const DAY_S = 86_400;
const DIFFERS = 'holdfast_shard_config_differs_seconds{shard="us",peer="eu"}';

/** A series, and its start + what each minute adds: while all is well, and in trouble. */
type Series = readonly [string, string, string];

const rises = (series: string): Series[] => [[series, '0+0', '0+100']];
const stands = (series: string, well: number, ill: number): Series[] => [
  [series, `${well}+0`, `${ill}+0`],
];
const slow = (ofThousand: number): Series[] => [
  ['holdfast_operation_duration_seconds_bucket{le="0.25"}', '0+999', `0+${1_000 - ofThousand}`],
  ['holdfast_operation_duration_seconds_count', '0+1000', '0+1000'],
];
/** A certificate for a year, beside one for a day that has a third of its life left. */
const expiring = (well: number, ill: number): Series[] => [
  ...stands('holdfast_tls_expiry_time_seconds{certificate="ca"}', well, ill),
  ...stands('holdfast_tls_lifetime_seconds{certificate="ca"}', 365 * DAY_S, 365 * DAY_S),
  ...stands('holdfast_tls_expiry_time_seconds{certificate="node"}', DAY_S / 3, DAY_S / 3),
  ...stands('holdfast_tls_lifetime_seconds{certificate="node"}', DAY_S, DAY_S),
];

/** Three shards of one node each. Only the last one is ever in trouble. */
function ofShards(name: string, well: string, ill = well): Series[] {
  return ['main', 'eu', 'us'].map((shard, at) => {
    const own = name.startsWith('holdfast_shard_') ? `shard="${shard}"` : '';
    return [`${name}{instance="${at}",${own}}`, well, shard === 'us' ? ill : well];
  });
}
/** The node `late` is a follower with an old map. */
const owning = (ill: number): Series[] => [
  ...ofShards('holdfast_leader', '1+0'),
  ...ofShards('holdfast_shard_slots', '300+0'),
  ...ofShards('holdfast_shard_slots_owned', '100+0', `${ill}+0`),
  ...stands('holdfast_shard_slots_owned{instance="late",shard="main"}', 300, 300),
];

const CASES: Readonly<Record<string, readonly Series[]>> = {
  HoldfastNoLeader: stands('holdfast_leader', 1, 0),
  HoldfastShardOwnership: owning(99),
  HoldfastShardConfigDiffers: stands(DIFFERS, 60, 61),
  HoldfastNodeDown: stands('up{job="holdfast"}', 1, 0),
  HoldfastMemberUnreached: stands('holdfast_peer_link_up{peer="3"}', 1, 0),
  HoldfastNodeStalled: stands('holdfast_stalled', 0, 1),
  HoldfastNodeNotReady: stands('holdfast_ready', 1, 0),
  HoldfastPeerLinkDown: [
    ...stands('holdfast_peer_link_up{instance="1",peer="3"}', 1, 1),
    ...stands('holdfast_peer_link_up{instance="1",pod="2",peer="3"}', 1, 0),
    ...stands('holdfast_peer_link_up{instance="1",pod="2",peer="4"}', 0, 0),
  ],
  HoldfastLeaderLinksSlow: [
    ...stands('holdfast_leader{instance="1"}', 1, 1),
    ...stands('holdfast_quorum_round_trip_seconds{instance="1"}', 0.001, 0.2),
    ...stands('holdfast_quorum_round_trip_seconds{instance="1",pod="2"}', 0.001, 0.001),
  ],
  HoldfastEntriesLost: stands('holdfast_lost_entries', 0, 1),
  HoldfastIssuerKeysStale: stands('holdfast_jwt_keys_age_seconds', 300, 4_000),
  HoldfastNothingGranted: stands('holdfast_restore_grace_seconds', 0, 3_000),
  HoldfastStateNearBound: [
    ...stands('holdfast_state_bytes', 70, 90),
    ...stands('holdfast_state_bytes_max', 100, 100),
  ],
  HoldfastMemoryRefusals: rises('holdfast_memory_refusals_total'),
  HoldfastResultRefusals: rises('holdfast_result_refusals_total'),
  HoldfastMemoryHigh: [
    ...stands('holdfast_resident_memory_bytes', 80, 95),
    ...stands('holdfast_memory_max_bytes', 100, 100),
  ],
  HoldfastAuditSenderStopped: [['holdfast_audit_report_time_seconds', '0+60', '0+0']],
  HoldfastElections: rises('holdfast_elections_won_total'),
  HoldfastSlowDecisionsFast: slow(15),
  HoldfastSlowDecisionsSlow: slow(7),
  HoldfastUnknownOutcomes: rises('holdfast_unknown_outcomes_total'),
  HoldfastOverloaded: rises('holdfast_refused_total{code="OVERLOADED"}'),
  HoldfastPeerBehind: [
    ...stands('holdfast_log_last_index{instance="1"}', 20_000, 20_000),
    ...stands('holdfast_match_index{instance="1",peer="2"}', 20_000, 20_000),
    ...stands('holdfast_match_index{instance="1",peer="3"}', 19_000, 9_000),
  ],
  HoldfastDiskSlow: [
    ['holdfast_log_append_duration_seconds_bucket{le="0.5"}', '0+100', '0+90'],
    ['holdfast_log_append_duration_seconds_bucket{le="1"}', '0+100', '0+100'],
    ['holdfast_log_append_duration_seconds_bucket{le="+Inf"}', '0+100', '0+100'],
  ],
  HoldfastDiskAlmostFull: stands('holdfast_disk_free_bytes', 2 ** 31, 2 ** 29),
  HoldfastNothingNewTaken: stands('holdfast_disks_short', 0, 1),
  HoldfastSnapshotDiscarded: rises('holdfast_snapshots_discarded_total'),
  HoldfastMemoryDamaged: rises('holdfast_records_flipped_total'),
  HoldfastDiskDamaged: stands('holdfast_scrub_faults', 0, 1),
  HoldfastDiskUnchecked: stands('holdfast_scrub_age_seconds', 3_600, 90_000),
  HoldfastSnapshotsFail: rises('holdfast_snapshots_failed_total'),
  HoldfastHistoryCut: rises('holdfast_audits_compacted_total'),
  HoldfastZoneMajority: stands('holdfast_zone_majority', 0, 1),
  HoldfastEventLoopStalls: stands('holdfast_event_loop_delay_p99_seconds', 0.02, 0.2),
  HoldfastAuditNotDelivered: stands('holdfast_audit_sink_away', 0, 1),
  HoldfastAuditShardNotRead: stands('holdfast_audit_shard_away{shard="us"}', 0, 1),
  HoldfastStaleWritesRefused: rises('holdfast_fencing_refusals_total'),
  HoldfastForcedRelease: rises('holdfast_leases_ended_total{cause="forced"}'),
  HoldfastSpansLost: rises('holdfast_spans_total{state="dropped"}'),
  HoldfastNamesListed: [['holdfast_names_listed_total', '0+6000', '0+60000']],
  HoldfastNamesGuessed: [['holdfast_names_missed_total', '0+600', '0+6000']],
  HoldfastForbidden: [['holdfast_forbidden_total', '0+1', '0+100']],
  HoldfastWatchFanOut: stands('holdfast_watch_fan_out', 100, 2_000),
  HoldfastAuthenticationFails: [['holdfast_unauthenticated_total', '0+1', '0+100']],
  HoldfastAuthenticationOff: stands('holdfast_open_to_network', 0, 1),
  HoldfastQuotaRefusals: [
    ...rises('holdfast_quota_refusals_total'),
    ...rises('holdfast_rate_limited_total'),
  ],
  HoldfastAuditNotesDropped: rises('holdfast_audit_notes_dropped_total'),
  // The clock of promtool starts at 0.
  HoldfastCertificateExpiresSoon: expiring(15 * DAY_S, 13 * DAY_S),
  HoldfastCertificateExpires: expiring(3 * DAY_S, DAY_S),
  HoldfastCertificateReloadFails: rises('holdfast_tls_reloads_total{outcome="failed"}'),
};

/** Rules that compare with the past day. A level that has lasted this long is the usual one. */
const RELATIVE = ['HoldfastNamesListed', 'HoldfastNamesGuessed', 'HoldfastWatchFanOut'];
const USUAL_MINUTES = 26 * 60;

function ruleTest(alert: string, all: readonly Series[], isIll: boolean, isUsual = false): object {
  const minutes = isUsual ? USUAL_MINUTES : MINUTES;
  const expr = `count(ALERTS{alertname="${alert}",alertstate="firing"}) or vector(0)`;
  const samples = [{ labels: '{}', value: Number(isIll && !isUsual) }];
  return {
    interval: '1m',
    input_series: all.map(([series, well, ill]) => {
      return { series, values: `${isIll ? ill : well}x${minutes}` };
    }),
    promql_expr_test: [{ expr, eval_time: `${minutes}m`, exp_samples: samples }],
  };
}

function inCluster(series: string, cluster: string): string {
  const [name, labels = '}'] = series.split('{');
  return `${name}{cluster="${cluster}",${labels}`;
}

function judge(t: Test, tests: readonly object[], rules = [RULES]): void {
  const directory = t.testdir({ 'test.yml': JSON.stringify({ rule_files: rules, tests }) });
  const words = ['test', 'rules', path.join(directory, 'test.yml')];
  const { error, stdout, stderr } = spawnSync('promtool', words, { encoding: 'utf8' });
  t.error(error);
  t.match(stdout + stderr, /SUCCESS/);
}

t.test('every alert rings in its trouble, and not while all is well', async (t) => {
  const alerts = readFileSync(RULES, 'utf8').match(/(?<=- alert: )\w+/g) ?? [];
  t.same(Object.keys(CASES).sort(), alerts.sort(), 'each rule has its case');
  const tests = Object.entries(CASES).flatMap(([alert, all]) => {
    const usual = RELATIVE.includes(alert) ? [ruleTest(alert, all, true, true)] : [];
    return [ruleTest(alert, all, false), ruleTest(alert, all, true), ...usual];
  });
  tests.push(ruleTest('HoldfastShardOwnership', owning(101), true));
  // The trouble of one cluster shows beside a healthy one, and two healthy ones do not add up.
  for (const [alert, all] of Object.entries(CASES)) {
    const healthy = all.map(([series, well]): Series => [inCluster(series, 'a'), well, well]);
    const other = all.map(([series, ...rest]): Series => [inCluster(series, 'b'), ...rest]);
    tests.push(...[false, true].map((isIll) => ruleTest(alert, [...healthy, ...other], isIll)));
  }
  // In a rolling restart, each node replays an old forced release a minute after it has started.
  const restarts = [18, 21, 24].flatMap((at) => [
    [`holdfast_leases_ended_total{cause="forced",instance="${at}"}`, `1x${at} 0 1`],
    [`process_start_time_seconds{instance="${at}"}`, `0x${at} 99 99`],
  ]);
  const replayed = restarts.map(([series = '', values = '']): Series => [series, values, values]);
  tests.push(ruleTest('HoldfastForcedRelease', replayed, false));
  judge(t, tests);
});

t.test('slow links ring only if another node of the shard would lead faster', async (t) => {
  /** The first node leads. */
  const nodes = (shard: string, roundTripsMs: readonly number[]): string[][] =>
    roundTripsMs.flatMap((ms, at) => [
      [`holdfast_shard_info{instance="${shard}${at}",shard="${shard}"}`, `1x${MINUTES}`],
      [`holdfast_leader{instance="${shard}${at}"}`, `${Number(at === 0)}x${MINUTES}`],
      [`holdfast_quorum_round_trip_seconds{instance="${shard}${at}"}`, `${ms / 1_000}x${MINUTES}`],
    ]);
  const input = [
    ...nodes('slow-leader', [200, 1, 1, 1, 1]),
    ...nodes('far-region', [70, 70, 1, 1, 1]),
    ...nodes('all-slow', [200, 200, 200, 200, 200]),
    ...nodes('uneven-regions', [110, 70, 70, 70, 70]),
    ...nodes('slow-followers', [1, 1, 1, 200, 200]),
    ...nodes('small-difference', [10, 1, 1, 1, 1]),
    ...nodes('one-node', [0]),
  ];
  judge(t, [shardTest('HoldfastLeaderLinksSlow', input, ['far-region', 'slow-leader'])]);
});

/** These are about several shards, or about the exporter. */
const OF_ALL_SHARDS =
  /ShardOwnership|ShardConfigDiffers|AuditNotDelivered|AuditSenderStopped|AuditShardNotRead/;
/** These judge the total, so a shard with a little of such traffic is named too. */
const OF_THE_TOTAL = /NamesListed|NamesGuessed|Forbidden|AuthenticationFails/;

/** A test of which shards the alert names after half an hour. */
function shardTest(alert: string, input: readonly (readonly string[])[], named: string[]): object {
  const expr = `count by (shard) (ALERTS{alertname="${alert}",alertstate="firing"})`;
  const samples = named.map((shard) => ({ labels: `{shard="${shard}"}`, value: 1 }));
  return {
    interval: '1m',
    input_series: input.map(([series, values]) => ({ series, values })),
    promql_expr_test: [{ expr, eval_time: `${MINUTES}m`, exp_samples: samples }],
  };
}

t.test('an alert names the shard in trouble, which healthy ones do not hide', async (t) => {
  const cases = Object.entries(CASES).filter(([alert]) => !OF_ALL_SHARDS.test(alert));
  const shards = ['main', 'eu', 'us'];
  const inputOf = (all: readonly Series[], inTrouble: string): string[][] =>
    shards.flatMap((shard) => [
      [`holdfast_shard_info{instance="${shard}",shard="${shard}"}`, `1x${MINUTES}`],
      ...all.map(([series, well, ill]) => {
        const [name, labels = '}'] = series.replace(/instance="1",?/, '').split('{');
        const values = `${shard === inTrouble ? ill : well}x${MINUTES}`;
        return [`${name}{instance="${shard}",${labels}`, values];
      }),
    ]);
  const tests = cases.flatMap(([alert, all]) => [
    shardTest(alert, inputOf(all, ''), []),
    shardTest(alert, inputOf(all, 'us'), OF_THE_TOTAL.test(alert) ? shards : ['us']),
  ]);
  const elections: Series[] = [['holdfast_elections_won_total', '0+0.1', '']];
  tests.push(shardTest('HoldfastElections', inputOf(elections, ''), []));
  // The only node of `us` dies after five minutes. The node `new` was never scraped.
  const death = [
    ...inputOf([...stands('holdfast_leader', 1, 1), ...stands('up{job="holdfast"}', 1, 1)], '').map(
      ([series = '', values = '']) => {
        if (!series.includes('"us"')) return [series, values];
        return [series, series.startsWith('up') ? `1x5 0x${MINUTES}` : '1x5 stale'];
      },
    ),
    ['up{job="holdfast",instance="new"}', `0x${MINUTES}`],
  ];
  tests.push(shardTest('HoldfastNoLeader', death, ['us']));
  tests.push(shardTest('HoldfastNodeDown', death.slice(0, -1), ['us']));
  judge(t, tests);
});

t.test('each Grafana panel has lines for each shard, and also without shards', async (t) => {
  const board = readFileSync(projectFile('docs/monitoring/grafana.json'), 'utf8');
  const { panels } = JSON.parse(board) as { panels: { targets: Record<string, string>[] }[] };
  const targets = panels.flatMap((panel) => panel.targets);
  const ofNodes = targets.filter(({ expr = '' }) => !/_audit_(sink|lag|shard)/.test(expr));
  t.strictSame(
    ofNodes.filter(({ legendFormat }) => !legendFormat?.includes('{{shard}}')),
    [],
  );
  const used = new Set(board.match(/\w+/g));
  const text = `${await metricsText()}\n${DIFFERS} 1`;
  const samples = [...text.matchAll(/^(\w+)(?:\{(.*)\})? /gm)];
  const inputOf = (shard: string): object[] =>
    samples.flatMap(([, name = '', labels = '']) => {
      if (!used.has(name) || (shard === '' && name.startsWith('holdfast_shard_'))) return [];
      const own = labels.replace(/shard="\w+"/, `shard="${shard}"`);
      const values = /_(total|bucket)$/.test(name) ? '0+1x20' : '1x20';
      return { series: `${name}{instance="node-${shard}",${own}}`, values };
    });
  const tests = [['main', 'eu'], ['']].map((shards) => ({
    interval: '15s',
    input_series: shards.flatMap(inputOf),
    promql_expr_test: ofNodes
      .filter(({ expr = '' }) => shards.length > 1 || !expr.startsWith('holdfast_shard_'))
      .map(({ expr = '' }) => ({
        expr: `group by (shard) (${expr.replaceAll('$__rate_interval', '1m')})`,
        eval_time: '5m',
        exp_samples: shards.map((shard) => ({
          labels: shard ? `{shard="${shard}"}` : '{}',
          value: 1,
        })),
      })),
  }));
  judge(t, tests, []);
});
