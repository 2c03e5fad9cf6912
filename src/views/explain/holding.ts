/** The sentences of an explanation about a lock's holders and delays, and about what ends them. */
import { describeClaimant } from '../claimant-text.js';
import type { Json } from '../event-json.js';
import { counted, formatDuration } from '../format.js';
import type { HolderJson, LockJson } from '../json-types.js';
import { holdfastCommand, PLACEHOLDER } from '../shell-quote.js';

/** Of several holders, this many get a sentence each. */
const HOLDERS_NAMED = 5;

/** `ownToken`: that of the caller's lease, if it named one. */
export function holdingSentences(lock: LockJson, now: number, ownToken: unknown): string[] {
  const { holder, mode } = lock;
  const isSole = holder !== null && mode === 'exclusive';
  return [
    ...(isSole ? soleSentences(holder, now) : shareSentences(lock, now, ownToken)),
    ...delaySentences(lock, now),
  ];
}

function whoIs(holder: HolderJson): string {
  const { principal, principal_name: name, owner, metadata, client } = holder;
  const owned = owner === undefined ? '' : `, owner "${owner}"`;
  if (client !== undefined || name !== undefined) return describeClaimant(holder) + owned;
  return `principal ${principal}${owned}${metadata ? `, "${metadata}"` : ''}`;
}

function soleSentences(holder: HolderJson, now: number): string[] {
  // The renewals of a session are not in last_renewed.
  const kept = holder.in_session
    ? 'its session is renewed, and the lease with it'
    : `it is renewed; last renewed ${formatDuration(now - holder.last_renewed)} ago`;
  const unless = isAtMaximum(holder, now) ? ', whether or not it is renewed' : ` unless ${kept}`;
  return [
    `held for ${formatDuration(now - holder.since)} with token ${holder.fencing_token}.`,
    `the holder is ${whoIs(holder)}.`,
    `the lease ends in ${formatDuration(holder.expires_in_ms)}${unless}.`,
    ...termSentences(holder, now),
  ];
}

function isAtMaximum(holder: HolderJson, now: number): boolean {
  return (
    holder.since + (holder.hold_ms_max ?? Number.POSITIVE_INFINITY) <= now + holder.expires_in_ms
  );
}

function minimumLeftMs({ since, hold_ms_min: minimum = 0 }: HolderJson, now: number): number {
  return since + minimum - now;
}

function termSentences(holder: HolderJson, now: number): string[] {
  const { since, set_size: size, hold_ms_max: maximum, lock_delay_ms: delay } = holder;
  const minimumLeft = minimumLeftMs(holder, now);
  const sentences: string[] = [];
  if (size) sentences.push(`the lease holds a set of ${size} locks, which end together.`);
  if (maximum) sentences.push(`its maximum hold ends in ${formatDuration(since + maximum - now)}.`);
  if (minimumLeft > 0) {
    sentences.push(
      `its minimum hold lasts ${formatDuration(minimumLeft)} more, even after a release.`,
    );
  }
  if (delay) sentences.push(`if it expires, a lock delay of ${formatDuration(delay)} follows.`);
  return sentences;
}

function shareSentences(lock: LockJson, now: number, ownToken: unknown): string[] {
  const { holders, holder_count: count, capacity, permits_taken: taken } = lock;
  const sentences: string[] = [];
  const by = count === 0 ? '' : `, and it has ${counted(count, 'holder')}`;
  if (capacity) sentences.push(`${taken} of its ${counted(capacity, 'permit')} are taken${by}.`);
  else if (count > 0) sentences.push(`it has ${counted(count, 'reader')}.`);
  const own = holders.find((holder) => holder.fencing_token === ownToken);
  const named = holders.filter((holder, at) => at < HOLDERS_NAMED || holder === own);
  for (const holder of named) {
    const { fencing_token: token, permits, since, expires_in_ms: left } = holder;
    const what = permits === undefined ? 'it' : counted(permits, 'permit');
    const who = holder === own ? 'yours' : whoIs(holder);
    const times = `for ${formatDuration(now - since)}, and expires in ${formatDuration(left)}`;
    sentences.push(`token ${token} (${who}) has held ${what} ${times}.`);
    if (holder === own || count === 1) sentences.push(...termSentences(holder, now));
  }
  if (count > named.length) sentences.push(`${count - named.length} more are not listed.`);
  if (own?.mode === 'shared') sentences.push(upgradeSentence(lock));
  return sentences;
}

function upgradeSentence({ holder_count: count, delay }: LockJson): string {
  if (count > 1) return `an upgrade is refused while it has ${counted(count - 1, 'other reader')}.`;
  return delay ? 'an upgrade is refused during a delay.' : 'no other reader prevents an upgrade.';
}

function delaySentences(lock: LockJson, now: number): string[] {
  const { delay, mode, unavailable_until: until = 0 } = lock;
  if (delay === undefined) return [];
  const which =
    delay === 'lock_delay'
      ? 'the lock delay of a lease whose work may not have finished'
      : 'the minimum hold of a lease that has ended';
  const effects = { shared: 'keeps writers out', semaphore: 'keeps its permits taken' };
  const effect = mode === 'shared' || mode === 'semaphore' ? effects[mode] : 'allows no grant';
  return [`${which} ${effect} for ${formatDuration(until - now)} more.`];
}

/** Says how a present holder got its token, if it replaced an earlier one. */
export function replacementSentences({ holders }: LockJson, events: readonly Json[]): string[] {
  const lastOf = (token: unknown): Json | undefined =>
    events.findLast(({ type, fencing_token: own }) => {
      return own === token && (type === 'granted' || type === 'downgraded');
    });
  return holders.flatMap(({ fencing_token: token, mode }) => {
    const { type, revision, previous_token: previous } = lastOf(token) ?? {};
    if (type === 'downgraded') {
      return `token ${token} was downgraded from exclusive to shared with revision ${revision}.`;
    }
    if (previous === undefined) return [];
    const before = lastOf(previous);
    let how = 'its session was taken over';
    if (mode === 'exclusive' && before?.['mode'] === 'shared') how = 'its reader upgraded';
    else if (mode === 'exclusive' && before === undefined) how = `it was upgraded or ${how}`;
    return `token ${token} replaced token ${previous} when ${how}.`;
  });
}

/** What would free a lock that has a holder or a delay. `isOwn`: the caller is a holder. */
export function whatEndsUse(lock: LockJson, now: number, isOwn: boolean): string {
  const { name, holder, holders, holder_count: count, unavailable_until: until = now } = lock;
  const delay = `the end of the delay in ${formatDuration(until - now)}`;
  if (holder === null) {
    const command = holdfastCommand('admin force-release --any', name, { reason: PLACEHOLDER });
    return `${delay}, or a forced release (${command})`;
  }
  if (count > 1) {
    const expiries = holders.map(({ expires_in_ms: left }) => left);
    const ends =
      lock.mode === 'shared'
        ? `the release or expiry of its ${count} readers`
        : `the release or expiry of its ${count} holders, each of which returns its permits`;
    const first = `without renewals, one expires in ${formatDuration(Math.min(...expiries))}`;
    return `${ends}${lock.delay ? `, and ${delay}` : ''}; ${first}`;
  }
  const left = formatDuration(holder.expires_in_ms);
  const ends = isAtMaximum(holder, now)
    ? `its maximum hold in ${left}`
    : `${left} without a renewal`;
  const session = holder.in_session ? ', or the end of the session' : '';
  const isDelayed = lock.delay || holder.lock_delay_ms || minimumLeftMs(holder, now) > 0;
  const then = isDelayed ? ', and then the end of any delay or minimum hold' : '';
  return `${isOwn ? 'your' : 'its'} release, or ${ends}${session}${then}`;
}
