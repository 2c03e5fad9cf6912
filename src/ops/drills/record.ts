/**
 * A drill's recovery record, as JSON and as text: the timeline, the checks, and whether the service
 * recovered.
 *
 * In the JSON, `projection_checkpoint` is how far the audit stream was read, `retry_policy` how and
 * how often clients retried, and `owner` the final holder or null. `last_durable_revision` and
 * `state` are null if the nodes disagree.
 */

import { RETRY_BACKOFF_MS, RETRY_BACKOFF_MS_MAX, RETRY_SHARE } from '../../client/bounds.js';
import type { LockView } from '../../client/index.js';
import type { Json } from '../../views/event-json.js';
import { auditLine } from '../audit-export/line.js';
import { formatTable } from '../terminal/output.js';
import { brokenOf, type Check } from './check.js';
import { formatService, type Service } from './service.js';
import type { Step, Timeline } from './timeline.js';
import type { Findings } from './verdict.js';

/** Service measurements before and after the drill. */
export interface ServiceRecord {
  readonly before: Service;
  readonly after: Service;
  /** Measurements that have not recovered: success, p99, lag. */
  readonly missing: readonly string[];
  /** The time from the end of the scenario to `after`, and the longest time without a success. */
  readonly backAfterMs: number;
  readonly longestGapMs: number;
}

export interface RecordInput {
  readonly drill: string;
  readonly title: string;
  readonly protection: string;
  /** Describes what a test removed; '' in a normal run. */
  readonly test: string;
  readonly startedAt: Date;
  readonly timeline: Timeline;
  readonly operationId: string;
  readonly lock: string;
  readonly findings: Findings;
  /** The lock's final state and its explanation; null if they could not be read. */
  readonly view: LockView | null;
  readonly explanation: Json | null;
  readonly service: ServiceRecord;
  readonly repeated: { readonly retries: number; readonly resends: number };
  /** The directory that --keep preserved, or ''. */
  readonly directory: string;
}

export interface RecoveryRecord {
  /** True if every check passed and the service recovered. */
  readonly isComplete: boolean;
  /** One sentence per failure; empty if the record is complete. */
  readonly faults: readonly string[];
  readonly json: Json;
  readonly lines: readonly string[];
}

const RETRY_POLICY =
  'the same request id, at the next leader after a lost connection; after a refusal with full ' +
  `jitter, ${RETRY_BACKOFF_MS} to ${RETRY_BACKOFF_MS_MAX} ms, for ${RETRY_SHARE * 100} % of ` +
  'requests at most';

function faultsOf(checks: readonly Check[], { missing, before, after }: ServiceRecord): string[] {
  const faults = brokenOf(checks).map(({ what, found }) => `${what}: ${found}`);
  if (missing.length > 0) {
    const [was, is] = [formatService(before), formatService(after)];
    faults.push(`${missing.join(', ')} not back within 10 % of before: ${is}; before: ${was}`);
  }
  return faults;
}

/** Sorts by time, because steps seen by another process may be recorded late. */
function inOrder(steps: readonly Step[]): Step[] {
  return [...steps].sort((left, right) => left.atMs - right.atMs);
}

function stepJson({ atMs, what, revision, token }: Step): Json {
  return {
    at_ms: Math.round(atMs),
    what,
    revision: revision ?? null,
    fencing_token: token ?? null,
  };
}

function serviceJson({ operations, success, p99Ms, lagMs }: Service): Json {
  const lag = Number.isFinite(lagMs) ? lagMs : null;
  return { operations, success, p99_ms: p99Ms, lag_ms: lag };
}

function ownerJson(view: LockView | null): Json | null {
  if (view?.holder == null) return null;
  const { token, sinceMs, principal } = view.holder;
  return { fencing_token: token, since: sinceMs, principal };
}

function jsonOf(input: RecordInput, checks: readonly Check[], faults: readonly string[]): Json {
  const { findings, service, timeline } = input;
  const { agreed, checkpoint } = findings;
  return {
    drill: input.drill,
    scenario: input.title,
    complete: faults.length === 0,
    test: input.test === '' ? null : input.test,
    started_at: input.startedAt.toISOString(),
    took_ms: Math.round(timeline.elapsedMs),
    operation_id: input.operationId,
    lock: input.lock,
    last_durable_revision: agreed?.revision ?? null,
    state: agreed === null ? null : { log_index: agreed.index, digest: agreed.digest },
    projection_checkpoint:
      checkpoint === null
        ? null
        : { cluster_id: checkpoint.clusterId, next_revision: checkpoint.next },
    retry_policy: { words: RETRY_POLICY, ...input.repeated },
    reconciliation: {
      status: brokenOf(checks).length === 0 ? 'reconciled' : 'not reconciled',
      faults,
    },
    owner: ownerJson(input.view),
    service: {
      before: serviceJson(service.before),
      after: serviceJson(service.after),
      not_back: service.missing,
      back_after_ms: Math.round(service.backAfterMs),
      longest_gap_ms: Math.round(service.longestGapMs),
    },
    checks: checks.map(({ what, isKept, found }) => ({ what, kept: isKept, found })),
    story: inOrder(timeline.steps).map(stepJson),
    events: findings.events,
    explanation: input.explanation,
    folder: input.directory === '' ? null : input.directory,
  };
}

function timelineLines(steps: readonly Step[]): string[] {
  const rows = steps.map(({ atMs, what, revision, token }) => [
    `${(atMs / 1_000).toFixed(2)} s`.padStart(8),
    revision === undefined ? '' : `revision ${revision}`,
    token === undefined ? '' : `token ${token}`,
    what,
  ]);
  return formatTable(rows);
}

function describeOwner(view: LockView | null): string {
  if (view === null) return 'unknown';
  return view.holder === null ? 'nobody' : `the holder of token ${view.holder.token}`;
}

function recordRows(input: RecordInput, isReconciled: boolean): string[][] {
  const { agreed, checkpoint } = input.findings;
  const { before, after, backAfterMs, longestGapMs } = input.service;
  const rest = `without a success for ${Math.round(longestGapMs)} ms at most`;
  const { retries, resends } = input.repeated;
  return [
    ['operation', input.operationId],
    ['lock', input.lock],
    ['owner', describeOwner(input.view)],
    ['last durable revision', agreed === null ? 'unknown' : String(agreed.revision)],
    ['projection checkpoint', checkpoint === null ? 'unknown' : `revision ${checkpoint.next}`],
    ['retry policy', `${RETRY_POLICY} (load: ${retries} after a refusal, ${resends} otherwise)`],
    ['reconciliation', isReconciled ? 'reconciled' : 'NOT reconciled'],
    ['service before', formatService(before)],
    ['service after', `${formatService(after)}; ${Math.round(backAfterMs)} ms later; ${rest}`],
  ];
}

function linesOf(input: RecordInput, checks: readonly Check[], faults: readonly string[]) {
  const { drill, title, protection, timeline, findings, explanation, test, directory } = input;
  const lines = [`${drill}: ${title}`, `  relies on: ${protection}`];
  if (test !== '') lines.push(`  UNDER TEST: ${test}`);
  lines.push(
    '  what happened',
    ...timelineLines(inOrder(timeline.steps)).map((line) => `    ${line}`),
  );
  const events = findings.events.map((event) => `    ${auditLine(event)}`);
  if (events.length > 0) lines.push('  what the audit stream says of the lock', ...events);
  const says = (explanation?.['says'] ?? []) as readonly string[];
  if (says.length > 0) lines.push(`  what explain says: ${says.join(' ')}`);
  const rows = checks.map(({ what, isKept, found }) => [isKept ? 'kept' : 'BROKEN', what, found]);
  lines.push('  checks', ...formatTable(rows).map((line) => `    ${line}`));
  const record = recordRows(input, brokenOf(checks).length === 0);
  lines.push('  recovery record', ...formatTable(record).map((line) => `    ${line}`));
  if (directory !== '') lines.push(`  kept in ${directory}`);
  const took = `${(timeline.elapsedMs / 1_000).toFixed(1)} s`;
  lines.push(faults.length === 0 ? `complete, in ${took}` : `NOT complete, in ${took}`);
  return lines;
}

export function recordOf(input: RecordInput): RecoveryRecord {
  const checks = [...input.timeline.checks, ...input.findings.checks];
  const faults = faultsOf(checks, input.service);
  return {
    isComplete: faults.length === 0,
    faults,
    json: jsonOf(input, checks, faults),
    lines: linesOf(input, checks, faults),
  };
}
