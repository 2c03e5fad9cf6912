/**
 * Removes the changes from a shard's journal that every shard has and no merge needs any more.
 *
 * Invariant: a change leaves the journal only when every other shard has reported it in effect, and
 * no change that is concurrent with it can still arrive.
 */
import { assert } from '../../../collections/assert.js';
import type { AccessTable } from '../access/access-table.js';
import type { Job } from '../jobs.js';
import {
  idOf,
  includes,
  originOf,
  type SharedChange,
  stableVector,
  union,
  type Vector,
} from './journal.js';
import { mergeInSteps } from './merge.js';
import { CHANGE_KEPT_MS, type JournalRecord, SHORT_JOURNAL_CHANGES } from './records.js';
import { rememberChanges } from './requests.js';
import { type Horizons, horizonsOf, settle, settledCount } from './settle.js';
import {
  deliveryTest,
  isAbreast,
  isSyncV2,
  journalOf,
  otherShards,
  peerOf,
  putSync,
  rosterOf,
  type SyncView,
  syncOf,
} from './sync-state.js';

/** Null unless every other shard has reported, and knows the same shards as this one. */
function horizonsIn(state: SyncView, journal: readonly SharedChange[]): Horizons | null {
  const [roster, reports] = [rosterOf(state), new Map<string, Vector>()];
  for (const shard of otherShards(state)) {
    const its = peerOf(state, shard)?.state;
    if (its?.roster !== roster) return null;
    reports.set(originOf(shard.cluster_id), its.seen);
  }
  return horizonsOf(journal, stableVector(journal, syncOf(state.access).seen, reports));
}

/** The changes that are in effect in every shard, and old enough. */
function expendableChanges(state: SyncView, now: number): Set<SharedChange> {
  const { isOn, isBehind, held: deferred } = syncOf(state.access);
  const records = [...state.access.all('change').values()];
  if (!isOn || isBehind || deferred.length > 0) return new Set();
  const newestAt = records.length > SHORT_JOURNAL_CHANGES ? now : now - CHANGE_KEPT_MS;
  const old = records.filter(({ at }) => at <= newestAt).map(({ change }) => change);
  return new Set(old.filter(deliveryTest(state)));
}

/** The changes that can go at the cluster time `now`, unless one that stays relies on them. */
export function forgettableChanges(state: SyncView, now: number): SharedChange[] {
  const expendable = expendableChanges(state, now);
  if (expendable.size === 0) return [];
  const journal = journalOf(state.access);
  const isExpendable = (change: SharedChange): boolean => expendable.has(change);
  if (!isSyncV2(state)) {
    return isAbreast(state) ? journal.slice(0, settledCount(journal, isExpendable)) : [];
  }
  const { droppable = {} } = horizonsIn(state, journal) ?? {};
  return journal.filter((change) => isExpendable(change) && includes(droppable, change));
}

function recordOf(access: AccessTable, change: SharedChange): JournalRecord {
  const record = access.get('change', idOf(change));
  assert(record !== undefined, 'exchange: a change leaves the journal once');
  return record;
}

/** Removes the changes, and counts all of `vector` as settled. */
export function* forget(state: SyncView, changes: readonly SharedChange[], vector: Vector): Job {
  const { access } = state;
  const records = changes.map((change) => recordOf(access, change));
  if (isSyncV2(state)) yield* rememberChanges(state, records);
  for (const change of changes) {
    assert(includes(vector, change), 'exchange: a change that leaves the journal is settled');
    access.put('change', idOf(change), undefined);
    yield;
  }
  const { seen, settled } = syncOf(access);
  putSync(access, { seen: union(seen, vector), settled: union(settled, vector) });
}

export function* forgetSettled(state: SyncView): Job {
  let changes = forgettableChanges(state, state.now);
  if (changes.length > 0 && isSyncV2(state)) {
    const [journal, offered] = [journalOf(state.access), new Set(changes)];
    const merged = yield* mergeInSteps(journal, state.featureLevel);
    const horizons = horizonsIn(state, journal);
    assert(horizons !== null, 'exchange: a change is forgotten only if every shard has reported');
    changes = yield* settle(journal, merged, horizons, (change) => offered.has(change));
  }
  let vector: Vector = {};
  for (const { seen } of changes) {
    vector = union(vector, seen);
    yield;
  }
  yield* forget(state, changes, vector);
}
