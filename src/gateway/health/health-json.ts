/** The JSON of /v1/cluster/health and /v1/cluster/traffic, from one round of member reports. */
import { MIB } from '../../collections/units.js';
import type { NodeReport } from '../../replica/read/node-report.js';
import type { Json } from '../../views/event-json.js';
import { storedResultsWarning } from '../../views/stored-results.js';
import {
  brokenLinks,
  describeLink,
  majoritySize,
  type NodeAnswer,
  toleranceOf,
} from '../../views/tolerance.js';
import { MEMBER_LAG_ENTRIES_MAX, READY_AGE_MS_MAX } from '../limits.js';
import type { MemberState, Round } from './member-poll.js';

export const MEMBER_STATES = ['up', 'behind', 'cut_off', 'down'] as const;

/** `critical`: locks cannot be acquired, or a node's state is damaged. */
export const WARNING_SEVERITIES = {
  no_majority: 'critical',
  no_leader: 'critical',
  disks_short: 'critical',
  damaged: 'critical',
  grace: 'critical',
  no_failure_tolerated: 'warning',
  leader_silent: 'warning',
  member_down: 'warning',
  member_cut_off: 'warning',
  member_behind: 'warning',
  disk_slow: 'warning',
  disk_low: 'warning',
  zone_majority: 'warning',
  feature_level: 'warning',
  transport: 'warning',
  link_down: 'warning',
  stored_results: 'warning',
} as const;

type Warning = readonly [code: keyof typeof WARNING_SEVERITIES, message: string];

/** What is derived from a round. */
interface View extends Round {
  /** The report of the node that serves; null if none does, or it did not answer. */
  readonly leader: NodeReport | null;
  /** Its id, or else that of a silent member whom another still hears as leader; null for none. */
  readonly leaderId: number | null;
  /** The leader's report, or else the one with the newest state. */
  readonly newest: NodeReport;
}

function hearsLeader(report: NodeReport): boolean {
  return report.leader_id !== 0 && report.silence_ms <= READY_AGE_MS_MAX;
}

function viewOf(round: Round): View {
  const reports = round.members.flatMap(({ report }) => report ?? []);
  const serving = reports.filter(({ counters }) => counters['serving'] === 1);
  // A deposed leader may not know it yet.
  const leader = serving.sort((left, right) => right.term - left.term)[0] ?? null;
  const furthest = reports.sort((left, right) => right.applied_index - left.applied_index)[0];
  const isSilent = (id: number): boolean => !reports.some(({ node_id: each }) => each === id);
  const witness = reports.find((report) => hearsLeader(report) && isSilent(report.leader_id));
  const leaderId = leader?.node_id ?? witness?.leader_id ?? null;
  return { ...round, leader, leaderId, newest: leader ?? furthest ?? round.own };
}

function lagOf({ newest }: View, report: NodeReport): number {
  return Math.max(0, newest.commit_index - report.applied_index);
}

function stateOf(view: View, { report }: MemberState): (typeof MEMBER_STATES)[number] {
  if (report === null) return 'down';
  if (report.disk_behind) return 'behind';
  if (view.leaderId !== null && report !== view.leader) {
    if (!hearsLeader(report) || report.leader_id !== view.leaderId) return 'cut_off';
    if (report.age_ms > READY_AGE_MS_MAX) return 'behind';
  }
  if (report.counters['stalled'] === 1) return 'behind';
  return lagOf(view, report) > MEMBER_LAG_ENTRIES_MAX ? 'behind' : 'up';
}

function namesOf(members: readonly MemberState[]): string {
  const ids = members.map(({ nodeId }) => nodeId);
  return `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`;
}

function answersOf(members: readonly MemberState[]): NodeAnswer[] {
  return members.flatMap(({ nodeId, report }) =>
    report ? { nodeId, leaderId: report.leader_id, counters: report.counters } : [],
  );
}

function quorumWarnings({ members, leader, leaderId, own }: View): Warning[] {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const up = voters.filter(({ report }) => report !== null).length;
  const needed = majoritySize(voters.length);
  const down = members.filter(({ report }) => report === null);
  const warnings: Warning[] = [];
  const reach = `Node ${own.node_id} reaches ${up} of ${voters.length} voters`;
  if (leaderId === null && up < needed) {
    warnings.push(['no_majority', `${reach}, and a majority is ${needed}. It cannot serve locks.`]);
  } else if (leaderId === null) {
    warnings.push(['no_leader', 'No leader is serving. Locks cannot be acquired or renewed.']);
  } else if (leader?.counters['stuck'] === 1) {
    warnings.push(['no_majority', 'Too few voters can store entries. No lock can be served.']);
  } else if (leader === null) {
    const heard = `Node ${leaderId} was last heard as leader`;
    warnings.push(['leader_silent', `${heard}, but does not answer node ${own.node_id}.`]);
  }
  const ids = voters.map(({ nodeId }) => nodeId);
  const { failuresTolerated } = toleranceOf(answersOf(members), ids, leaderId ?? 0);
  // A cluster of one or two voters never tolerates a failure, so it gets no warning.
  if (failuresTolerated === 0 && voters.length > needed && leader?.counters['stuck'] !== 1) {
    warnings.push(['no_failure_tolerated', 'One more failure stops the cluster.']);
  }
  if (down.length > 0) warnings.push(['member_down', `No answer from ${namesOf(down)}.`]);
  return warnings;
}

function memberWarnings(view: View): Warning[] {
  const warnings: Warning[] = [];
  const add = (code: Warning[0], text: string, applies: (each: MemberState) => boolean): void => {
    const found = view.members.filter(applies);
    if (found.length > 0) warnings.push([code, text.replace('%', namesOf(found))]);
  };
  const counts =
    (...names: string[]) =>
    ({ report }: MemberState): boolean =>
      names.some((name) => (report?.counters[name] ?? 0) > 0);
  const isIn = (state: string) => (each: MemberState) => stateOf(view, each) === state;
  add('member_cut_off', 'The leader does not reach %.', isIn('cut_off'));
  add('member_behind', 'Falling behind: %.', isIn('behind'));
  add(
    'disk_slow',
    'The disk is too slow on %.',
    (each) => each.report?.disk_behind === true || counts('disk_slow')(each),
  );
  add('disk_low', 'Low on disk space: %.', counts('disk_low'));
  const refused = 'New locks and sessions are refused until a majority has free disk space.';
  add('disks_short', refused, counts('disks_short'));
  const damage = 'Damaged state was found on %. Its log has the details.';
  add('damaged', damage, counts('records_flipped', 'snapshots_discarded'));
  add(
    'damaged',
    'Acknowledged entries were lost on %, which must be replaced.',
    counts('lost_entries'),
  );
  if (view.members.some(({ report }) => report?.encrypted === true)) {
    const text = 'The data of % is not encrypted, unlike that of other members.';
    add('transport', text, ({ report }) => report?.encrypted === false);
  }
  for (const { nodeId, report } of view.members) {
    const plain = report?.tls === 'optional' ? (report.plain_text_connections ?? 0) : 0;
    const texts = [...(report?.warnings ?? [])];
    if (plain > 0) texts.push(`plain-text connections: ${plain}`);
    for (const text of texts) warnings.push(['transport', `Node ${nodeId}: ${text}`]);
  }
  return warnings;
}

function linkWarnings({ members }: View): Warning[] {
  const links = brokenLinks(answersOf(members)).map(describeLink);
  return links.length === 0
    ? []
    : [['link_down', `Stop no node, because ${links.join(', and ')}.`]];
}

/** The highest feature level that a member supports; 0 if that is not known. */
function levelOf({ newest }: View, { nodeId, report }: MemberState): number {
  return (report ?? newest).counters[`feature_level_${nodeId}`] ?? 0;
}

function clusterWarnings(view: View, zone: string | null): Warning[] {
  const { members, newest } = view;
  const warnings: Warning[] = [];
  if ((newest.counters['grace_ms_left'] ?? 0) > 0) {
    const text = 'The cluster was restored. It grants no lock until the grace period ends.';
    warnings.push(['grace', text]);
  }
  if (zone !== null && members.length > 1) {
    const text = `Zone ${zone} has a majority of the voters. Losing it stops the cluster.`;
    warnings.push(['zone_majority', text]);
  }
  const results = storedResultsWarning(view.leader?.counters ?? {});
  if (results !== '') warnings.push(['stored_results', `${results}.`]);
  const greatest = Math.max(...members.map((each) => levelOf(view, each)));
  const below = members.filter((each) => levelOf(view, each) < greatest);
  if (greatest > newest.feature_level && below.length > 0) {
    const held = `The feature level is ${newest.feature_level}.`;
    warnings.push(['feature_level', `${held} Level ${greatest} waits for ${namesOf(below)}.`]);
  }
  return warnings;
}

function memberJson(view: View, member: MemberState): Json {
  const { nodeId, client, peer, zone, isLearner, version, report } = member;
  const freeMib = report?.disk_free_mib ?? null;
  return {
    node_id: nodeId,
    address: client,
    peer_address: peer,
    voter: !isLearner,
    zone,
    state: stateOf(view, member),
    role: report?.role ?? null,
    version,
    feature_level: levelOf(view, member),
    applied_index: report?.applied_index ?? null,
    lag_entries: report && lagOf(view, report),
    disk_free_bytes: freeMib && freeMib * MIB,
    disk_low: report?.counters['disk_low'] === 1,
    connections: report?.counters['connections'] ?? null,
    state_bytes: report?.counters['state_bytes'] ?? null,
    state_bytes_max: report?.counters['state_bytes_max'] || null,
    tls: report?.tls ?? null,
    certificate_expires: report?.certificate_expires ?? null,
    certificate_expired: report?.certificate_expired === true,
  };
}

/** @param zone the zone that has a majority of the voters; null for none */
export function healthJson(round: Round, clusterId: string, zone: string | null): Json {
  const view = viewOf(round);
  const { own, members, leader, newest } = view;
  const all = [
    ...quorumWarnings(view),
    ...memberWarnings(view),
    ...linkWarnings(view),
    ...clusterWarnings(view, zone),
  ];
  const warnings = Object.entries(WARNING_SEVERITIES).flatMap(([code, severity]) =>
    all.filter(([each]) => each === code).map(([, message]) => ({ code, severity, message })),
  );
  const { leases = 0, waits = 0, sessions = 0 } = newest.counters;
  const sinceMs = leader === null ? 0 : Math.round(performance.now() - round.atMs);
  return {
    node: own.node_id,
    cluster_id: clusterId,
    leader_id: view.leaderId,
    members_up: members.filter(({ report }) => report !== null).length,
    members: members.map((member) => memberJson(view, member)),
    warnings,
    grace_ms_left: newest.counters['grace_ms_left'] ?? 0,
    term: newest.term,
    revision: newest.revision,
    cluster_time: newest.clock_ms + sinceMs,
    feature_level: newest.feature_level,
    leases,
    waits,
    sessions,
  };
}

export function trafficJson(round: Round): Json {
  const { leases = 0, waits = 0 } = viewOf(round).newest.counters;
  const members = round.members.flatMap(({ nodeId, report }) => {
    if (report === null) return [];
    const { proposed_operations: writes = 0, reads = 0, refusals = 0 } = report.counters;
    return { node_id: nodeId, writes, reads, refusals, latencies: report.latencies };
  });
  return { node: round.own.node_id, uptime_ms: Math.round(round.atMs), leases, waits, members };
}
