/**
 * Explains the state of a lock, as a cause for programs and as sentences for people. The result
 * depends only on the reply, so the CLI and HTTP agree.
 */
import { codeName, ErrorCode } from '../../schema/errors.js';
import { leaseEndName } from '../../schema/events.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import { eventOf, type Json } from '../event-json.js';
import { formatDuration } from '../format.js';
import type { LockJson } from '../json-types.js';
import { lockJson, ruleJson, unusedLockRow } from '../lock-json.js';
import {
  attributionJson,
  enableCommand,
  forcedSentence,
  oldRuleSentence,
  ruleSentence,
} from './attribution.js';
import { holdingSentences, replacementSentences, whatEndsUse } from './holding.js';
import { about, type Sentence, sentencesJson, type Topic } from './sentences.js';
import { queueSentences, waitsForOtherLocks } from './waiting.js';

/** Every cause, with its sentence. */
export const EXPLAIN_CAUSES = {
  held: 'somebody holds it',
  held_in_session: 'somebody holds it in a session, which renews all its leases at once',
  held_shared: 'readers hold it',
  held_permits: 'it is a semaphore, and permits are taken',
  lock_delay: 'nobody holds it, but a lock delay keeps it unavailable',
  minimum_hold: 'nobody holds it, but a minimum hold keeps it unavailable',
  waiting_for_set: 'nobody holds it, but its first waiter also needs other locks',
  overdue: 'its lease has run out and will be ended by the next command or sweep',
  grace: 'the cluster was restored, and grants nothing until its grace period ends',
  handing_over: 'it is free with waiters; the next log entry grants it to the first one',
  never_used: 'nobody has ever held it, or its history is no longer retained',
  free: 'nobody holds it; how it became free is no longer in memory',
  free_released: 'its last holder released it',
  free_expired: 'its last lease ran out',
  free_session_expired: 'the session of its last holder ran out',
  free_session_closed: 'the session of its last holder was closed',
  free_forced: 'its last lease was ended by an administrator',
  free_taken_over: 'its last lease was taken over',
  free_max_hold: 'its last lease reached its maximum hold',
  disabled: 'the lock is free, but an operator has disabled it',
  yours: 'you hold it',
  yours_overdue: 'your lease has run out, and no entry has ended it yet',
  yours_elsewhere: 'that lease belongs to another lock',
  lost_released: 'you released it',
  lost_expired: 'your lease ran out before it was renewed',
  lost_session_expired: 'your session ran out, and its leases with it',
  lost_session_closed: 'your session was closed, and its leases with it',
  lost_forced: 'an administrator ended your lease',
  lost_taken_over: 'your lease was taken over by another process',
  lost_max_hold: 'your lease reached its maximum hold, which no renewal extends',
  lost_restored: 'the cluster was restored from a backup taken while you held it',
  lease_unknown: 'that lease was never issued to you, or ended too long ago to be remembered',
  queued: 'your request is queued',
  refused_busy: 'your request did not wait, and the lock had a holder, a delay or waiters',
  refused_deadlock: 'your request was refused, because waiting would have closed a cycle of owners',
  refused_mode:
    'your request was refused, because the lock was in use with another mode or capacity',
  refused_disabled: 'your request arrived while the lock was disabled',
  timed_out: 'your request timed out in the queue',
  cancelled: 'your request was cancelled',
  wait_abandoned: 'your wait expired because its session or connection was gone',
  refused: 'your request was refused',
  not_an_acquire: 'that request acquired nothing',
  request_unknown: 'no such request was decided, or it has been forgotten',
  request_forgotten: 'the result of that request was acknowledged, and is forgotten',
  request_session_gone: 'the session of that request ended too long ago or never existed',
  session_lives: 'the session is live',
  session_quiet: 'the session is live or has just ended; the recent events do not show which',
  session_expired: 'the session ran out',
  session_closed: 'the session was closed',
  session_expelled: 'an operator ended the session',
  session_taken_over: 'another process took the session over',
  session_over: 'the session has ended; the recent events do not show how',
  session_unknown: 'that session has ended or never existed; no recent event names it',
} as const;
export type ExplainCause = keyof typeof EXPLAIN_CAUSES;

/** The decoded fields of an explain reply. */
interface Facts {
  readonly name: string;
  readonly now: number;
  readonly lock: LockJson | null;
  readonly events: readonly Json[];
  readonly request: Json | null;
  readonly lease: Json | null;
  /** The rule that disables the lock. */
  readonly rule: Json | null;
  /** The attributions (actor and reason) of its events. */
  readonly attributions: readonly Json[];
  /** Cluster time before which nothing is granted, 0 for no such time. */
  readonly grantsFrom: number;
}

function listAt(fields: readonly unknown[], at: number): readonly unknown[] | null {
  const value = fields[at];
  return Array.isArray(value) ? value : null;
}

function requestJson(row: readonly unknown[] | null): Json | null {
  if (row === null) return null;
  const [state, code, place, token, revision] = row;
  const isDone = state === 'done';
  return {
    state,
    code: isDone ? codeName(Number(code)) : null,
    place: state === 'queued' ? place : null,
    fencing_token: isDone && code === ErrorCode.Ok ? token : null,
    revision: isDone ? revision : null,
  };
}

function leaseJson(row: readonly unknown[] | null): Json | null {
  if (row === null) return null;
  const [state, name, token, deadline, cause, revision] = row;
  const isLive = state === 'held' || state === 'overdue';
  return {
    state,
    name: isLive ? name : null,
    fencing_token: isLive ? token : null,
    expires_at: isLive ? deadline : null,
    cause: state === 'ended' ? leaseEndName(Number(cause)) : null,
    ended_revision: state === 'ended' ? revision : null,
  };
}

/** The whole explanation as JSON. */
export function explanationOf(reply: Reply, name: string): Json {
  const { fields } = reply;
  const now = Math.max(0, reply.clusterTimeMs);
  const facts: Facts = {
    name,
    now,
    lock: fields[0] ? lockJson(fields[0], now) : null,
    events: (listAt(fields, 1) ?? []).map(eventOf),
    request: requestJson(listAt(fields, 2)),
    lease: leaseJson(listAt(fields, 3)),
    rule: ruleJson(fields[6]),
    attributions: attributionJson(listAt(fields, 7)),
    grantsFrom: Number(fields[8] ?? 0),
  };
  const { lock, events, request, lease, rule, attributions } = facts;
  const cause = causeOf(facts);
  const frees = freesOf(facts, cause);
  const {
    name: _name,
    last_revision: _revision,
    ...shown
  } = lock ?? lockJson(unusedLockRow(name), now);
  return {
    name,
    cause,
    ...sentencesJson([...about('cause', `${EXPLAIN_CAUSES[cause]}.`), ...sentencesOf(facts)]),
    frees: frees ?? describeFree(facts),
    is_free: frees === null,
    ...shown,
    events,
    disabled: rule,
    said: attributions,
    request,
    lease,
    revision: Number(fields[4]),
    applied_index: Number(fields[5]),
    cluster_time: now,
  };
}

/** The cause for the subject of the query: a request, a lease, or else the lock. */
export function causeOf(facts: Facts): ExplainCause {
  const { request, lease } = facts;
  if (request !== null) return causeOfRequest(facts, request);
  if (lease !== null) return causeOfLease(facts, lease);
  return causeOfLock(facts);
}

function causeOfRequest(facts: Facts, request: Json): ExplainCause {
  switch (request['state']) {
    case 'queued':
      return 'queued';
    case 'forgotten':
      return 'request_forgotten';
    case 'session_gone':
      return 'request_session_gone';
    case 'done':
      break;
    default:
      return 'request_unknown';
  }
  switch (request['code']) {
    case 'OK':
      return facts.lease === null ? 'not_an_acquire' : causeOfLease(facts, facts.lease);
    case 'LOCK_BUSY':
      return 'refused_busy';
    case 'DISABLED':
      return 'refused_disabled';
    case 'DEADLOCK':
      return 'refused_deadlock';
    case 'MODE_MISMATCH':
      return 'refused_mode';
    case 'WAIT_TIMEOUT':
      return 'timed_out';
    case 'CANCELLED':
      return 'cancelled';
    case 'SESSION_EXPIRED':
      return 'wait_abandoned';
    default:
      return 'refused';
  }
}

function causeOfLease(facts: Facts, lease: Json): ExplainCause {
  switch (lease['state']) {
    case 'held':
      return isOfLock(facts, lease) ? 'yours' : 'yours_elsewhere';
    case 'overdue':
      return isOfLock(facts, lease) ? 'yours_overdue' : 'yours_elsewhere';
    case 'ended':
      return knownCause(`lost_${lease['cause']}`, 'lease_unknown');
    default:
      return 'lease_unknown';
  }
}

/** The lease of a set names only its first lock; the others show its token. */
function isOfLock({ name, lock, events }: Facts, lease: Json): boolean {
  const token = lease['fencing_token'];
  if (lease['name'] === name) return true;
  if (lock?.holders.some((holder) => holder.fencing_token === token)) return true;
  return events.some((event) => event['type'] === 'granted' && event['fencing_token'] === token);
}

const ENDS: ReadonlySet<unknown> = new Set(['ended', 'share_ended']);
/** The events after which a lock has a holder. */
const HELD_AFTER: ReadonlySet<unknown> = new Set(['granted', 'share_ended', 'downgraded']);

function causeOfLock({ lock, events, rule, grantsFrom }: Facts): ExplainCause {
  if (grantsFrom > 0) return 'grace';
  if (lock?.holder) {
    if (lock.mode !== 'exclusive') return lock.mode === 'shared' ? 'held_shared' : 'held_permits';
    return lock.holder.in_session ? 'held_in_session' : 'held';
  }
  const last = events.findLast(({ type }) => type === 'ended' || HELD_AFTER.has(type));
  if (HELD_AFTER.has(last?.['type'])) return 'overdue';
  if (lock?.delay) return lock.delay === 'lock_delay' ? 'lock_delay' : 'minimum_hold';
  if (lock?.waiters) return waitsForOtherLocks(lock) ? 'waiting_for_set' : 'handing_over';
  if (rule !== null) return 'disabled';
  if (last !== undefined) return knownCause(`free_${last['cause']}`, 'free');
  return lock === null ? 'never_used' : 'free';
}

function knownCause(word: string, otherwise: ExplainCause): ExplainCause {
  return Object.hasOwn(EXPLAIN_CAUSES, word) ? (word as ExplainCause) : otherwise;
}

const REMEDIES: Readonly<Record<string, readonly string[]>> = {
  DEADLOCK: [
    'its owner held a lock, or a place in a queue, that this lock’s holders were waiting for, ' +
      'directly or through other owners; the refusal lists the cycle.',
    'release what that owner holds and try again, or acquire the locks together as a set.',
  ],
  MODE_MISMATCH: [
    'a semaphore takes only requests for permits, and any other lock takes none, until it has no ' +
      'holder, delay or waiter. Below feature level 13, all must state the same capacity.',
  ],
};

function sentencesOf(facts: Facts): Sentence[] {
  const sentences: Sentence[] = [];
  const say = (topic: Topic, ...texts: string[]): number =>
    sentences.push(...about(topic, ...texts));
  const { lock, events, request, lease, now } = facts;
  if (lock !== null) say('holding', ...holdingSentences(lock, now, lease?.['fencing_token']));
  if (lock !== null) say('replacement', ...replacementSentences(lock, events));
  const place = request?.['state'] === 'queued' ? Number(request['place']) : null;
  sentences.push(...queueSentences(lock, place, now));
  if (lease?.['state'] === 'ended' && lease['ended_revision'] !== 0) {
    const moved = lease['cause'] === 'taken_over' ? ', which is its new holder’s token' : '';
    say('lease', `your lease ended with revision ${lease['ended_revision']}${moved}.`);
  }
  if (lease?.['state'] === 'held' && !isOfLock(facts, lease)) {
    say('lease', `it is a lease of ${lease['name']}, with token ${lease['fencing_token']}.`);
  }
  if (request?.['code'] != null) {
    say('request', `your request was answered ${request['code']}.`);
    say('request', ...(REMEDIES[String(request['code'])] ?? []));
  }
  sentences.push(...operatorSentences(facts));
  const last = events.at(-1);
  if (last !== undefined) {
    const when = formatDuration(now - Number(last['cluster_time']));
    const why = last['cause'] === null ? '' : ` (${last['cause']})`;
    say(
      'last_event',
      `last event: ${last['type']}${why}, revision ${last['revision']}, ${when} ago.`,
    );
  }
  return sentences;
}

/** Sentences on the disabling rule and on a forced release, where they apply. */
function operatorSentences({ request, lease, events, rule, attributions, now }: Facts): Sentence[] {
  const sentences: Sentence[] = [];
  const say = (topic: Topic, ...texts: string[]): number =>
    sentences.push(...about(topic, ...texts));
  if (rule !== null)
    say('disabled', ruleSentence(rule, formatDuration(now - Number(rule['since']))));
  const refused = request?.['code'] === 'DISABLED' ? request['revision'] : null;
  if (refused !== null && refused !== rule?.['revision']) say('disabled', oldRuleSentence(refused));
  if (lease?.['cause'] === 'forced') {
    say('forced', forcedSentence('your lease', lease['ended_revision'], attributions));
    return sentences;
  }
  const ended = events.findLast(({ type }) => ENDS.has(type));
  if (ended?.['cause'] !== 'forced') return sentences;
  const isHeldSince = events.some(({ type, revision }) => {
    return type === 'granted' && Number(revision) > Number(ended['revision']);
  });
  const which = isHeldSince ? 'the lease before the present one' : 'the last lease';
  const subject = ended['type'] === 'ended' ? which : 'one of its leases';
  const named = `${subject}, token ${ended['fencing_token']},`;
  say('forced', forcedSentence(named, ended['revision'], attributions));
  return sentences;
}

/** Describes what would free the lock; null if it is free. */
function freesOf({ lock, rule, grantsFrom, now }: Facts, cause: ExplainCause): string | null {
  if (grantsFrom > 0) {
    const left = formatDuration(grantsFrom - now);
    return `the end of the grace period in ${left}, or holdfast admin shorten-grace`;
  }
  const then = rule === null ? '' : `; acquires are rejected until ${enableCommand(rule)}`;
  if (lock?.holder || lock?.delay) return whatEndsUse(lock, now, cause === 'yours') + then;
  if (lock !== null && waitsForOtherLocks(lock)) {
    return `the grant and release of its first waiter’s set, or the end of that wait${then}`;
  }
  if (cause === 'overdue' || cause === 'yours_overdue' || lock?.waiters) {
    return 'the next log entry; no action is needed';
  }
  return null;
}

function describeFree({ rule }: Facts): string {
  if (rule !== null) return `it is free, and acquires are rejected until ${enableCommand(rule)}`;
  return 'it is free: an acquire is granted at once';
}
