/**
 * I9, apart from watches: revisions are consecutive from 1 except at jumps, stamps never decrease,
 * and every event is well-formed. The ledger checks that all nodes have the same stream.
 */
import type { SeenEvent } from '../ledger.js';
import { Verdict } from './verdict.js';

/** granted, ended, queued, left; disabled, enabled, refused, fenced, expelled. */
const KIND_MAX = 9;
const MEMBERS = 10;
/** access, settings, read. */
const [ACCESS, READ] = [11, 13];
const LEFT = 4;
const FENCED = 8;
const JUMPED = 23;
const [SHARE_ENDED, DOWNGRADED, YIELD_REQUESTED] = [18, 19, 21];

/** Places, tokens and causes where the kind has them, and none where it has not. */
function isWellFormed({ kind, token, place, cause, lock }: SeenEvent): boolean {
  if (kind <= 2) return token > 0 && lock !== '' && (kind === 2) === cause > 0;
  if (kind <= LEFT) return token === 0 && place > 0 && (kind === LEFT) === cause > 0;
  if (kind === YIELD_REQUESTED) return token + cause === 0 && place > 0 && lock !== '';
  if (kind === JUMPED) return token + cause === 0 && lock === '';
  if (kind >= SHARE_ENDED)
    return token > 0 && place === 0 && (kind === DOWNGRADED) === (cause === 0);
  if (kind === MEMBERS) return lock === '' && token === 0 && place > 0 && cause > 0 && cause <= 3;
  if (kind >= ACCESS && kind <= READ) {
    return token + place + cause === 0 && (kind === READ || lock === '');
  }
  if (kind === FENCED) return lock !== '' && cause > 0;
  if (token !== 0 || kind > KIND_MAX) return false;
  const isRule = kind <= 6;
  return isRule ? place <= 1 && cause === 0 && (place === 1 || lock !== '') : cause > 0;
}

export function checkEventStream(events: readonly SeenEvent[]): Verdict {
  const verdict = new Verdict('event stream');
  let stampMs = 0;
  for (const [position, event] of events.entries()) {
    const { kind, revision, place } = event;
    const last = events[position - 1]?.revision ?? 0;
    const follows = kind === JUMPED ? place === last && revision > last : revision === last + 1;
    verdict.demand(follows, () => `revision ${revision} follows ${last}`);
    verdict.demand(event.stampMs >= stampMs, () => `the stamp falls at revision ${revision}`);
    verdict.demand(isWellFormed(event), () => `revision ${revision} is of no known form`);
    ({ stampMs } = event);
  }
  return verdict;
}
