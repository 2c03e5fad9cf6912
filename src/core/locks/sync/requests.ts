/**
 * Remembers the requests whose changes have left the journal, from feature level 11.
 *
 * Only the shard that ran a request has its result, but a retry can reach any shard:
 *   1. A grant takes effect at main, and its reply is lost. s1 gets the change from main.
 *   2. An administrator revokes the role.
 *   3. A tenant makes hundreds of changes, so both shards shorten their journals.
 *   4. A load balancer sends the retry of the grant to s1, which must not take it for a new one.
 *
 * Invariant: for as long as a shard keeps the result of a request, every shard that has its change
 * has the request either in its journal or in a page here. No amount of other changes shortens that.
 */
import { assert } from '../../../collections/assert.js';
import { digestOfTexts } from '../../../schema/shards/layout.js';
import type { AccessTable } from '../access/access-table.js';
import type { Job } from '../jobs.js';
import type { SharedChange } from './journal.js';
import { type JournalRecord, PAGE_REQUESTS_MAX, type TimedRequest } from './records.js';
import type { SyncView } from './sync-state.js';

type Request = Pick<SharedChange, 'request' | 'principal'>;

/** As with stored results, each principal has its own request ids. */
function digestOf({ request, principal }: Request): string {
  return digestOfTexts([`${request} ${principal}`]);
}

export function isRemembered({ access, now }: SyncView, request: Request): boolean {
  return access.requests.rememberedUntil(digestOf(request)) > now;
}

function pageNumbers(access: AccessTable): number[] {
  return [...access.all('requests').keys()].map(Number).sort((left, right) => left - right);
}

/** Appends the requests, whose times are cluster times. The last page is filled first. */
export function* remember({ access, now }: SyncView, given: Iterable<TimedRequest>): Job {
  const news = [...given].filter(
    ([digest, until]) => until > Math.max(now, access.requests.rememberedUntil(digest)),
  );
  for (let number = pageNumbers(access).at(-1) ?? 1; news.length > 0; number += 1) {
    const old = access.get('requests', String(number))?.requests ?? [];
    const added = news.splice(0, PAGE_REQUESTS_MAX - old.length);
    const requests = [...old, ...added];
    const until = Math.max(...requests.map((request) => request[1]));
    access.put('requests', String(number), { until, requests });
    for (const [digest, end] of added) {
      assert(access.requests.rememberedUntil(digest) >= end, 'exchange: a request is remembered');
      yield;
    }
  }
}

/** A change arrives here after it was made, so its time ends here after it ends in its origin. */
export function* rememberChanges(state: SyncView, records: readonly JournalRecord[]): Job {
  const ends = new Map<string, number>();
  for (const { change, at } of records) {
    const digest = digestOf(change);
    const until = at + (change.keptMs ?? state.settings.resultRetentionMs);
    ends.set(digest, Math.max(until, ends.get(digest) ?? 0));
    yield;
  }
  yield* remember(state, ends);
}

/** The names of the pages whose requests have all ended at the cluster time `now`. */
export function expiredPages(access: AccessTable, now: number): string[] {
  return [...access.all('requests')].filter(([, { until }]) => until <= now).map(([name]) => name);
}

/** A page for a shard that joins. Shards have their own clocks, so its times are the ms left. */
export interface SentRequests {
  readonly number: number;
  readonly requests: readonly TimedRequest[];
}

/** Returns the first page with a number above `after`, or null. */
export function requestsAfter({ access, now }: SyncView, after: number): SentRequests | null {
  const number = pageNumbers(access).find((each) => each > after);
  if (number === undefined) return null;
  const all = access.get('requests', String(number))?.requests ?? [];
  const live = all.filter(([, until]) => until > now);
  return { number, requests: live.map(([digest, until]) => [digest, Math.ceil(until - now)]) };
}
