/** Judges a cluster by its nodes' answers: who is up, and how many more voters may fail. */
import type { NodeStatus, StatusMember } from '../../ops/cluster/node-status.js';
import { formatDuration } from '../../views/format.js';
import { restoreLines } from '../../views/restore-status.js';
import {
  type BrokenLink,
  brokenLinks,
  describeLink,
  IMPAIRMENTS,
  type Impairment,
  impairmentOf,
  majoritySize,
  type Tolerance,
  toleranceOf,
} from '../../views/tolerance.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { describeGrace, SHORTEN_GRACE_HINT } from '../grace-text.js';
import { newestOf, type SurveyedNode, statusesOf } from './survey.js';

export interface Health extends Tolerance {
  /** The serving leader; 0 for none. */
  readonly leader: number;
  /** Empty if no node answered. */
  readonly members: readonly StatusMember[];
  /** Members that do not answer. */
  readonly missing: readonly StatusMember[];
  /** Members that answer but do not follow the serving leader, so they add to no majority. */
  readonly detached: readonly StatusMember[];
  /** Members that answer, but on which the next grant could not rely. */
  readonly impaired: readonly { readonly member: StatusMember; readonly reason: Impairment }[];
  /** The broken links between members that answer. */
  readonly brokenLinks: readonly BrokenLink[];
  /** Rows that belong to no member. */
  readonly strangers: readonly SurveyedNode[];
  /** The leader is kept only by voters that have lost entries, so nothing commits. */
  readonly isStuck: boolean;
  readonly graceMsLeft: number;
  /** What a restored cluster waits for besides its grace period, as sentences. */
  readonly restoreLines: readonly string[];
}

function voters(members: readonly StatusMember[]): number {
  return members.filter(({ isLearner }) => !isLearner).length;
}

export function healthOf(rows: readonly SurveyedNode[], leader: number): Health {
  const statuses = statusesOf(rows);
  const newest = newestOf(statuses);
  const members = newest?.members ?? [];
  const answerOf = (member: StatusMember) => statuses.find((each) => each.nodeId === member.nodeId);
  const missing = members.filter((member) => answerOf(member) === undefined);
  const detached = members.filter((member) => {
    return leader !== 0 && (answerOf(member)?.leaderId ?? leader) !== leader;
  });
  const answers = members.flatMap((member) => answerOf(member) ?? []);
  const voterIds = members.flatMap(({ nodeId, isLearner }) => (isLearner ? [] : nodeId));
  const impaired = members.flatMap((member) => {
    const answer = answerOf(member);
    const reason = answer && impairmentOf(answer);
    return reason === undefined ? [] : { member, reason };
  });
  const isMember = (row: SurveyedNode): boolean =>
    members.some(({ nodeId }) => nodeId === row.nodeId);
  return {
    leader,
    members,
    missing,
    detached,
    impaired,
    brokenLinks: brokenLinks(answers),
    strangers: newest === undefined ? [] : rows.filter((row) => !isMember(row)),
    ...toleranceOf(answers, voterIds, leader),
    isStuck: answers.some(({ nodeId, counters }) => nodeId === leader && counters['stuck'] === 1),
    graceMsLeft: newest?.counters['grace_ms_left'] ?? 0,
    restoreLines: restoreLines(statuses),
  };
}

/** True if the cluster serves, and all members follow its leader, keep up and reach each other. */
export function isHealthy(health: Health): boolean {
  const faults = [health.missing, health.detached, health.impaired, health.brokenLinks];
  return health.leader !== 0 && faults.every(({ length }) => length === 0);
}

function countsOf({ members, missing }: Health) {
  const learners = members.length - voters(members);
  return {
    voters: voters(members),
    voters_up: voters(members) - voters(missing),
    learners,
    learners_up: learners - (missing.length - voters(missing)),
  };
}

function describeTolerance(failures: number | null): string {
  if (failures === null) return 'some voters cannot be seen from here';
  if (failures === 0) return 'tolerates no further failure';
  return `tolerates ${failures} more ${failures === 1 ? 'failure' : 'failures'}`;
}

/** For example `2 of 3 up; serving; tolerates no further failure`. */
export function verdictOf(health: Health): string {
  const { leader, members, graceMsLeft } = health;
  if (members.length === 0) return explainLeaderless([]);
  const { voters: all, voters_up: up, learners, learners_up: learnersUp } = countsOf(health);
  const others = `, and ${learnersUp} of ${learners} ${learners === 1 ? 'learner' : 'learners'}`;
  const counts = `${up} of ${all} up${learners === 0 ? '' : others}`;
  if (leader === 0) {
    const majority = majoritySize(all);
    return `${counts}; not serving${up < majority ? `: a majority needs ${majority}` : ''}`;
  }
  if (health.isStuck) return `${counts}; not serving: too few voters can store entries`;
  const grace = graceMsLeft > 0 ? `, but grants nothing for ${formatDuration(graceMsLeft)}` : '';
  return `${counts}; serving${grace}; ${describeTolerance(health.failuresTolerated)}`;
}

function nameOf({ nodeId, endpoint, isLearner }: StatusMember): string {
  return `node ${nodeId}${isLearner ? ', a learner,' : ''} at ${formatEndpoint(endpoint)}`;
}

function describeStranger({ endpoint, status }: SurveyedNode): string {
  const address = formatEndpoint(endpoint);
  if (status === null) return `${address} is not the advertised address of any member`;
  return `${address} answers as node ${status.nodeId}, which is not a member`;
}

/** One sentence for each thing that needs the operator's attention. */
export function healthLines(health: Health): string[] {
  const { missing, detached, impaired, strangers, graceMsLeft } = health;
  return [
    ...missing.map((member) => `${nameOf(member)} is missing`),
    ...detached.map((member) => `${nameOf(member)} answers, but does not follow the leader`),
    ...impaired.map(({ member, reason }) => `${nameOf(member)} ${IMPAIRMENTS[reason]}`),
    ...health.brokenLinks.map(describeLink),
    ...strangers.map(describeStranger),
    ...health.restoreLines,
    ...(graceMsLeft > 0 ? [`${describeGrace(graceMsLeft)}; ${SHORTEN_GRACE_HINT}`] : []),
  ];
}

export function healthJson(health: Health): Record<string, unknown> {
  const memberJson = ({ nodeId, endpoint, isLearner }: StatusMember) => {
    const role = isLearner ? 'learner' : 'voter';
    return { node_id: nodeId, address: formatEndpoint(endpoint), role };
  };
  return {
    ...countsOf(health),
    failures_tolerated: health.failuresTolerated,
    quorums: health.quorums,
    missing: health.missing.map(memberJson),
    detached: health.detached.map(memberJson),
    impaired: health.impaired.map(({ member, reason }) => ({ node_id: member.nodeId, reason })),
    broken_links: health.brokenLinks,
    not_members: health.strangers.map(({ endpoint }) => formatEndpoint(endpoint)),
    grace_ms_left: health.graceMsLeft,
  };
}

/** Explains why no node is serving, based on the nodes that answered. */
export function explainLeaderless(statuses: readonly NodeStatus[]): string {
  if (statuses.length === 0) return 'no node answers: is the cluster running?';
  const witness = statuses.find((status) => status.leaderId !== 0);
  if (witness === undefined) return 'no node serves: there is no leader with a majority';
  const { leaderId, nodeId } = witness;
  if (statuses.every(({ counters }) => counters['last_index'] === 0)) {
    return 'no node serves: a new cluster begins once its leader reaches every member';
  }
  const known = `node ${leaderId} leads, according to node ${nodeId}`;
  return leaderId === nodeId
    ? `no node serves: ${known}, but it reaches no majority`
    : `no node serves: ${known}, but it does not answer`;
}
