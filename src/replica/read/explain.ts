/**
 * Collects the facts for an explain request at one read point: lock, newest events, request and
 * lease. The reply never contains a lease id, and describes a lease only to the principal that
 * names it or its request.
 */

import type { LeaseReading } from '../../core/locks/queries/lookups.js';
import { EXPLAIN_EVENTS_MAX, EXPLAIN_VISITS_MAX } from '../../limits.js';
import { CommandKind } from '../../schema/commands.js';
import { OutcomeCode } from '../../schema/errors.js';
import { EventKind, LeaseEnd } from '../../schema/events.js';
import { RequestKind } from '../../schema/flat-fields.js';
import { EVENT_ROW } from '../../schema/rows/event-rows.js';
import { attributionIn } from '../../wire/client/audit.js';
import { encodeExplanation, type RequestReading } from '../../wire/client/explain-reply.js';
import { packPartial } from '../../wire/client/rows.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { rightsOf } from '../access/authorize.js';
import { withNames } from '../connections/claimant-names.js';
import type { PendingRead } from '../connections/connection.js';
import { finishReply } from '../connections/replies.js';
import { isHiddenFrom } from '../events/audit-only.js';
import { GET_WAITERS_MAX } from '../limits.js';
import { auditedRow } from './audit.js';
import type { ReadContext } from './context.js';
import { timeForAges } from './idle-time.js';
import { readableSession } from './own-session.js';

export function answerExplain(state: ReadContext, read: PendingRead): void {
  const { machine, appliedIndex, outcome } = state;
  const { connection, correlation, query } = read;
  const { name } = query;
  const request = readRequest(state, read);
  const isGrant = request?.state === 'done' && request.code === OutcomeCode.Ok;
  let lease: LeaseReading | null = null;
  if (query.hasLease) {
    const { lease0, lease1, lease2, lease3 } = query;
    lease = machine.readLease(connection.principal, lease0, lease1, lease2, lease3);
  } else if (isGrant && outcome.kind === CommandKind.Acquire) {
    const { id0, id1, id2, id3 } = outcome;
    lease = machine.readLease(connection.principal, id0, id1, id2, id3);
  }
  // Only a placeholder, sent to ask about a request or a lease, can be unreadable here.
  const isReadable = rightsOf(state, connection).allows('read', name);
  const revisions = isReadable ? newestEvents(state, read, name) : [];
  state.reads.rowsScanned = state.events.takeRowsScanned();
  const lock = isReadable ? machine.get(name, 0, name.length, GET_WAITERS_MAX) : null;
  encodeExplanation(connection.beginItem(), correlation, {
    clusterTime: timeForAges(state),
    lock: lock && withNames(state, connection, lock),
    events: revisions.map((revision) => packPartial(EVENT_ROW, state.events.eventAt(revision))),
    request,
    lease,
    revision: machine.revision,
    appliedIndex,
    rule: isReadable ? machine.readRule(name, 0, name.length) : null,
    attributions: attributionsOf(state, revisions, lease),
    grantsFrom: machine.grantsFrom,
  });
  finishReply(state, connection);
}

/** Null when no request was named. Fills the outcome when it is done. */
function readRequest(state: ReadContext, read: PendingRead): RequestReading | null {
  const { machine, outcome } = state;
  const { query, connection } = read;
  const { principal } = connection;
  if (query.requestKind === RequestKind.None) return null;
  outcome.reset();
  let found: RequestReading['state'] = 'unknown';
  if (query.requestKind === RequestKind.Free) {
    found = machine.lookupFree(principal, query.request, outcome);
  } else {
    const session = readableSession(state, read);
    if (session === null) found = 'session_gone';
    else found = machine.lookupSequence(session.slot, query.requestSequence, outcome);
  }
  const isKnown = found === 'done' || found === 'queued';
  return {
    state: found,
    code: isKnown ? outcome.code : 0,
    place: found === 'queued' ? outcome.revision : 0,
    token: isKnown ? outcome.token : 0,
    revision: isKnown ? outcome.revision : 0,
  };
}

/** Revisions of the newest events of one lock, the oldest first. */
function newestEvents(
  { events }: ReadContext,
  { connection }: PendingRead,
  name: Uint8Array,
): number[] {
  const revisions: number[] = [];
  const last = Math.max(
    events.step(events.oldest, 0),
    events.step(events.next, -EXPLAIN_VISITS_MAX),
  );
  for (let revision = events.next; revision > last; ) {
    revision = events.step(revision, -1);
    if (!events.isNamed(revision, name, false)) continue;
    // Skip audited reads, which would push the lock's changes out of the short list.
    if (events.kindOf(revision) === EventKind.Read) continue;
    if (isHiddenFrom(connection, events, revision)) continue;
    revisions.push(revision);
    if (revisions.length === EXPLAIN_EVENTS_MAX) break;
  }
  return revisions.reverse();
}

/** The attributions of these events and of the lease's end, if still in memory. */
function attributionsOf(
  state: ReadContext,
  revisions: readonly number[],
  lease: LeaseReading | null,
): PackValue[] {
  const { events } = state;
  const asked = revisions.filter((revision) => {
    const kind = events.kindOf(revision);
    const isForced = kind === EventKind.Ended && events.causeOf(revision) === LeaseEnd.Forced;
    return isForced || kind >= EventKind.Disabled;
  });
  const ended = lease?.cause === LeaseEnd.Forced ? lease.revision : 0;
  if (ended > 0 && !asked.includes(ended)) asked.push(ended);
  const attributions: PackValue[] = [];
  for (const revision of asked) {
    const row = auditedRow(state, revision);
    const attribution = row === null ? null : attributionIn(row);
    if (attribution !== null) attributions.push(attribution);
  }
  return attributions;
}
