/**
 * Explains a session from recent audit events, since no single reply describes one. Grants are
 * matched by requester or queue ticket, and ends by token; the locks are then read to see what it
 * still holds. Older activity is reported as unknown.
 */

import { AUDIT_ROWS_MAX, EXPLAIN_EVENTS_MAX, EXPLAIN_VISITS_MAX } from '../../limits.js';
import { Commands } from '../../schema/commands.js';
import { type AuditRow, attributionIn } from '../../wire/client/audit.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { auditEventOf } from '../audit-json.js';
import { hexOf, type Json } from '../event-json.js';
import { counted, formatDuration } from '../format.js';
import type { LockJson } from '../json-types.js';
import { countAt, listAt, lockJson } from '../lock-json.js';
import { EXPLAIN_CAUSES, type ExplainCause, explanationOf } from './lock.js';
import { answered, type ExplainSteps, type Steps, UNNAMED_LOCK } from './question.js';
import { about, sentencesJson } from './sentences.js';

/** A placeholder: any sequence reveals whether the session is known. */
const ANY_SEQUENCE = 1;
/** How long to wait for events that the queried node has not applied yet. */
const WAIT_MS = 1_000;

/** The ends of a lease or wait that imply the end of its session. */
const SESSION_ENDS: Readonly<Record<string, ExplainCause>> = {
  session_expired: 'session_expired',
  session_closed: 'session_closed',
  SESSION_EXPIRED: 'session_expired',
};

/** A set has one token or queue ticket on several names. */
function keyOf(tokenOrPlace: unknown, name: unknown): string {
  return `${tokenOrPlace} ${name}`;
}

function isTakeOver({ command, previous_token: previous }: Json): boolean {
  return previous !== undefined && command === 'session_take_over';
}

/** One session's history, built from events in revision order. */
class SessionHistory {
  /** The names that it holds and waits for, by keyOf. */
  readonly holds = new Map<string, string>();
  readonly waits = new Map<string, string>();
  /** Its most recent events. */
  readonly rows: AuditRow[] = [];
  /** How it ended, and the event that says so. */
  end: ExplainCause | null = null;
  endEvent: Json = {};

  constructor(private readonly id: string) {}

  add(row: AuditRow): void {
    const event = auditEventOf(row, '');
    if (!this.isOwn(event)) return;
    this.rows.push(row);
    if (this.rows.length > EXPLAIN_EVENTS_MAX) this.rows.shift();
    const { type, cause } = event;
    let end = type === 'expelled' ? 'session_expelled' : SESSION_ENDS[String(cause)];
    if (isTakeOver(event)) end = 'session_taken_over';
    if (end === undefined) return;
    this.end = end;
    this.endEvent = event;
  }

  /** True if the event belongs to this session. Also updates `holds` and `waits`. */
  private isOwn(event: Json): boolean {
    const isAsker = event['session_id'] === this.id;
    const name = String(event['name']);
    const [token, place] = [keyOf(event['fencing_token'], name), keyOf(event['place'], name)];
    switch (event['type']) {
      case 'queued':
        if (isAsker) this.waits.set(place, name);
        return isAsker;
      case 'granted': {
        const wasOwn = this.holds.delete(keyOf(event['previous_token'], name));
        if (isTakeOver(event)) return wasOwn || isAsker;
        // A hand-over is caused by the previous holder's command, so match it by ticket.
        const isOwn = wasOwn || (event['place'] === 0 ? isAsker : this.waits.delete(place));
        if (isOwn) this.holds.set(token, name);
        return isOwn;
      }
      case 'left':
        return this.waits.delete(place);
      case 'downgraded':
        return this.holds.has(token);
      case 'ended':
      case 'share_ended':
        // Causing an expiry proves no ownership: any session's command can end an overdue lease.
        return this.holds.delete(token) || (isAsker && event['cause'] === 'released');
      case 'expelled':
        return isAsker;
      default:
        return false;
    }
  }
}

/** Sentences on the session's current leases and waits, and its minimum remaining time in ms. */
interface SessionActivity {
  readonly says: string[];
  livesMs: number;
}

/** Finds the session's leases and waits at one lock. */
function inspectLock(
  lock: LockJson,
  history: SessionHistory,
  now: number,
  activity: SessionActivity,
): void {
  const { name, holders, queue, waiters } = lock;
  for (const { fencing_token: token, mode, permits, expires_in_ms: leftMs } of holders) {
    if (!history.holds.has(keyOf(token, name))) continue;
    const part = permits === undefined ? '' : `${counted(permits, 'permit')} of `;
    const role = mode === 'shared' ? ' as a reader' : '';
    activity.says.push(`it holds ${part}${name}${role} with token ${token}.`);
    activity.livesMs = Math.max(activity.livesMs, leftMs);
  }
  for (const { place, position, until } of queue) {
    if (!history.waits.has(keyOf(place, name))) continue;
    activity.says.push(`it waits for ${name}, number ${position} of ${waiters} in the queue.`);
    activity.livesMs = Math.max(activity.livesMs, until - now);
  }
}

function causeOf(
  history: SessionHistory,
  activity: SessionActivity,
  isKnown: boolean,
): ExplainCause {
  if (activity.says.length > 0) return 'session_lives';
  if (history.end !== null) return history.end;
  if (isKnown) return 'session_quiet';
  return history.rows.length > 0 ? 'session_over' : 'session_unknown';
}

function endSentence({ endEvent }: SessionHistory, now: number): string {
  const { revision, cluster_time: at, asked_by: who, reason } = endEvent;
  const by = typeof reason === 'string' ? `, by ${who}: ${reason}` : '';
  return `it ended with revision ${revision}, ${formatDuration(now - Number(at))} ago${by}.`;
}

/** The revision that lies EXPLAIN_VISITS_MAX events before `last`, or else `oldest`. */
function* firstToExamine(oldest: number, last: number): Steps<number> {
  let first = last - EXPLAIN_VISITS_MAX + 1;
  while (first > oldest) {
    const asked = operationOf(Commands.Audit, { prefix: '', revision: first, limit: 1, waitMs: 0 });
    const [row] = listAt((yield* answered(asked)).fields, 0);
    const event = row === undefined ? null : auditEventOf(row, '');
    const previous = event?.previous_revision;
    if (event === null || previous === undefined || previous >= first) break;
    if (event.revision === first) break;
    // The revisions that the jump has skipped are no events.
    first = previous + 1 - (event.revision - first);
  }
  return Math.max(oldest, first);
}

/** Reads a session's recent events, then the locks that they name. */
export function* sessionSteps(session: Uint8Array): ExplainSteps {
  const asked = operationOf(Commands.Explain, {
    name: UNNAMED_LOCK,
    session,
    request: ANY_SEQUENCE,
  });
  const first = yield* answered(asked);
  const [state] = listAt(first.fields, 2);
  const last = countAt(first.fields, 4);
  const bounds = yield* answered(operationOf(Commands.Audit, { prefix: '', limit: 1, waitMs: 0 }));
  const oldest = yield* firstToExamine(countAt(bounds.fields, 2), last);
  const history = new SessionHistory(hexOf(session));
  for (let next = oldest; next <= last; ) {
    const page = yield* answered(
      operationOf(Commands.Audit, {
        prefix: '',
        revision: next,
        limit: AUDIT_ROWS_MAX,
        waitMs: WAIT_MS,
      }),
    );
    for (const row of listAt(page.fields, 0)) history.add(row as AuditRow);
    next = countAt(page.fields, 1);
  }
  const activity: SessionActivity = { says: [], livesMs: 0 };
  const names = new Set([...history.holds.values(), ...history.waits.values()]);
  for (const name of [...names].slice(0, EXPLAIN_EVENTS_MAX)) {
    const reply = yield* answered(operationOf(Commands.Get, { name }));
    const lock = reply.fields[0] ? lockJson(reply.fields[0], reply.clusterTimeMs) : null;
    if (lock !== null) inspectLock(lock, history, reply.clusterTimeMs, activity);
  }
  const cause = causeOf(history, activity, state !== 'session_gone');
  return sessionExplanation(first, history, cause, [
    ...activity.says,
    ...livesSentences(activity, names.size),
    ...(cause === history.end ? [endSentence(history, first.clusterTimeMs)] : []),
    ...(oldest > 1 ? [`its activity before revision ${oldest} was not examined.`] : []),
  ]);
}

function livesSentences({ says, livesMs }: SessionActivity, locks: number): string[] {
  if (says.length === 0) return [];
  const lives = `it lives for ${formatDuration(livesMs)} more at least, longer when it is renewed.`;
  const more = locks - EXPLAIN_EVENTS_MAX;
  return more > 0 ? [`there are ${more} more locks that it holds or waits for.`, lives] : [lives];
}

/** Builds the usual explanation object, without a lock. */
function sessionExplanation(
  first: Reply,
  history: SessionHistory,
  cause: ExplainCause,
  says: readonly string[],
) {
  const { rows } = history;
  const attributions = rows.map(attributionIn).filter((attribution) => attribution !== null);
  const fields = [null, rows, null, null, first.fields[4], first.fields[5], null, attributions];
  const sentences = [...about('cause', `${EXPLAIN_CAUSES[cause]}.`), ...about('session', ...says)];
  const explanation = explanationOf({ ...first, fields }, UNNAMED_LOCK);
  return {
    ...explanation,
    name: null,
    frees: null,
    is_free: null,
    cause,
    ...sentencesJson(sentences),
  };
}
