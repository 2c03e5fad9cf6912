/**
 * Explains a request, lease or session when the lock's name is not given. Tickets, tokens and lease
 * ends are revisions, so the audit stream yields the name. If that event is no longer retained, the
 * explanation says so.
 */

import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { auditPageOf } from '../audit-json.js';
import type { Json } from '../event-json.js';
import { explanationOf } from './lock.js';
import { answered, type ExplainSteps, type Steps, UNNAMED_LOCK } from './question.js';
import { sessionSteps } from './session.js';

/** The subject of an explanation. */
export interface ExplainTarget {
  /** If null, the lock is found from the request or the lease. */
  readonly name: string | null;
  /** The session of a sequence-numbered request. Without a request, the session to explain. */
  readonly session: Uint8Array | null;
  readonly request: string | number | null;
  readonly lease: Uint8Array | null;
}

export function* explainSteps(target: ExplainTarget): ExplainSteps {
  const { name, session, request } = target;
  if (session !== null && request === null) return yield* sessionSteps(session);
  if (name !== null) return yield* explained(target, name);
  const first = yield* answered(explainOperation(target, UNNAMED_LOCK));
  const known = nameIn(first);
  if (known !== null) return yield* explained(target, known);
  const event = yield* eventAt(revisionIn(first));
  const rule = event !== null && isRuleOfMany(event) ? ruleRowOf(event) : null;
  if (event === null || rule !== null || event['name'] === '') return withoutLock(first, rule);
  // The lock may have moved to another shard since, which knows neither request nor lease.
  const found = String(event['name']);
  const reply = yield { operation: explainOperation(target, found), mayBeRefused: true };
  return reply === null ? withoutLock(first, null) : explanationOf(reply, found);
}

/** True for a rule on a prefix. Its event names the prefix, not the lock. */
function isRuleOfMany(event: Json): boolean {
  return event['type'] === 'disabled' && event['place'] === 1;
}

/** Rebuilds a rule's wire row from its event. */
function ruleRowOf(event: Json): PackValue[] {
  const { name, revision, cluster_time: since, principal, asked_by: who, reason } = event;
  return [name, true, revision, since, principal, who, reason] as PackValue[];
}

function explainOperation({ session, request, lease }: ExplainTarget, name: string): PackValue[] {
  return operationOf(Commands.Explain, { name, session, request, lease });
}

function* explained(target: ExplainTarget, name: string): ExplainSteps {
  return explanationOf(yield* answered(explainOperation(target, name)), name);
}

/** The event at `revision`; null if there is none or it is no longer retained. */
function* eventAt(revision: number): Steps<Json | null> {
  if (revision === 0) return null;
  const operation = operationOf(Commands.Audit, { prefix: '', revision, limit: 1, waitMs: 0 });
  const reply = yield { operation, mayBeRefused: true };
  const [event] = reply === null ? [] : (auditPageOf(reply)['events'] as readonly Json[]);
  return event?.['revision'] === revision ? event : null;
}

function rowAt(reply: Reply, at: number): readonly unknown[] {
  const row = reply.fields[at];
  return Array.isArray(row) ? row : [];
}

/** The lock of a live lease, from its row [state, name|nil, token, deadline, cause, revision]. */
function nameIn(reply: Reply): string | null {
  const name = rowAt(reply, 3)[1];
  return typeof name === 'string' ? name : null;
}

/** The revision of an event that names the lock; 0 for none. */
function revisionIn(reply: Reply): number {
  const [leaseState, , , , , endedAt] = rowAt(reply, 3);
  if (leaseState === 'ended' && Number(endedAt) > 0) return Number(endedAt);
  const [state, , place, token, revision] = rowAt(reply, 2);
  if (state === 'queued') return Number(place);
  // A grant has its own token, LOCK_BUSY the holder's, and an ended wait its last revision.
  return state === 'done' ? Number(token) || Number(revision) || 0 : 0;
}

/** Explains only the request or lease, when its lock cannot be found. */
function withoutLock(reply: Reply, rule: PackValue[] | null): Json {
  const [, , request, lease, revision, index, , attributions] = reply.fields;
  const fields = [null, [], request, lease, revision, index, rule, attributions];
  const explanation = explanationOf({ ...reply, fields }, UNNAMED_LOCK);
  return { ...explanation, name: null, frees: null, is_free: null };
}
