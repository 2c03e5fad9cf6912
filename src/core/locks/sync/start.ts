/**
 * How a shard begins the exchange: after an upgrade, after it was added, and after a restore.
 *
 * Invariant: a shard journals nothing until it has every change that the others had when they first
 * answered it. Of what it did or held before then, it passes on only narrowings.
 *
 * | the shard has                                     | it passes on                           |
 * |---------------------------------------------------|----------------------------------------|
 * | a grant from its backup                           | nothing                                |
 * | a narrowing from its backup that the others know  | nothing, since they may have undone it |
 * | a narrowing from its backup that they never saw   | the narrowing, dated to the backup     |
 * | a narrowing that it made while it was starting    | the narrowing, dated now               |
 *
 * The third row is the hard one:
 *   1. s1 is cut off. It revokes the token A, is backed up, and is then lost.
 *   2. Main has never heard of that, so a thief uses A there to create the token B.
 *   3. s1 is restored, gets main's configuration, and catches up. It now has B.
 *   4. It revokes A again. As a change of today, that would have seen B, and B would stay. So the
 *      change claims to have seen only what the backup had, and the merge discards B.
 *
 * From feature level 12, a removal is passed on even if the name was used again. The creation is a
 * grant, so it is lost. Otherwise the other shards would keep the old record, and its tokens would
 * get the new one's roles here. If they have had the same request, they have removed it themselves.
 */
import { assert } from '../../../collections/assert.js';
import { FEATURE_LEVEL_REMOVALS, liveShards } from '../../../schema/shards/layout.js';
import type { AccessTable } from '../access/access-table.js';
import type { Job, Steps } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import { applyJournal, store } from './apply-journal.js';
import { type Facts, isNarrowing, isRemoval, isSameValue, parentsOf, type Write } from './facts.js';
import { covers, idOf, intersection, numberOf, sizeOf, union, type Vector } from './journal.js';
import { merge } from './merge.js';
import { addOwnChange, commonLevel, markRevocations } from './own-changes.js';
import { recordFacts, settingFacts } from './read-facts.js';
import { FIRST_SYNC_RECORD, type PendingRecord, STORED_AT_ONCE_MAX } from './records.js';
import { isRemembered } from './requests.js';
import { isAbreast, isSyncV2, journalOf, peerOf, putSync, syncOf } from './sync-state.js';

const HEADING = { content: '', authority: {}, principal: 'cluster', isSentOnce: true };

/**
 * If all shards were restored, the rejoin gave them the configuration of the backup that had seen
 * the most changes. Their history goes on from those, so that later backups count as newer.
 */
function continueNewestBackup(state: MachineState): void {
  const { access, shards } = state;
  const own = syncOf(access);
  const all = liveShards(shards).map((shard) =>
    shard.number === shards.self ? own : peerOf(state, shard)?.state,
  );
  if (all.some((each) => each?.isOn)) return;
  const newest = all.reduce<Vector>((best, each) => {
    return each && sizeOf(each.restored) > sizeOf(best) ? each.restored : best;
  }, {});
  putSync(access, { seen: union(own.seen, newest), settled: union(own.settled, newest) });
}

/** Storing the removal of a role or an issuer leaves the anonymous role and the bindings. */
function references(state: MachineState, removed: Facts): Facts {
  const { access } = state;
  const bindings = [...access.all('binding')].flatMap((each) => recordFacts('binding', ...each));
  const orphans = [...settingFacts(state), ...bindings].filter(([key, value]) =>
    parentsOf([key, value, null]).some((parent) => removed.has(parent)),
  );
  return new Map(orphans.map(([key]) => [key, null]));
}

/** Stores narrowings. Returns the further writes that this has caused. */
function* storeNarrowings(state: MachineState, given: readonly Write[]): Steps<Write[]> {
  const facts: Facts = new Map(given.map(([key, value]) => [key, value]));
  const hasLevel = state.featureLevel >= FEATURE_LEVEL_REMOVALS;
  const all = [...facts, ...(hasLevel ? references(state, facts) : [])];
  // The removal of a principal also ends what it has been given since.
  const implied: Write[] = [];
  const partSize = isSyncV2(state) ? STORED_AT_ONCE_MAX : all.length;
  for (let at = 0; at < all.length; at += partSize) {
    const part: Facts = new Map(all.slice(at, at + partSize));
    for (const write of store(state, part)) if (!facts.has(write[0])) implied.push(write);
    yield;
  }
  return implied;
}

/** `knew` are the changes that the narrowings come after. They are concurrent with all others. */
function* passOn(state: MachineState, given: Write[], knew: Vector): Job {
  if (given.length === 0) return;
  assert(given.every(isNarrowing), 'exchange: a shard that starts passes on only narrowings');
  const writes = [...given, ...(yield* storeNarrowings(state, given))];
  for (const write of writes) {
    markRevocations(state, [write]);
    yield;
  }
  const level = commonLevel(state);
  const marked = level >= FEATURE_LEVEL_REMOVALS && { level };
  addOwnChange(state, { ...HEADING, request: state.clusterId, ...marked }, writes, knew);
  yield* applyJournal(state);
}

/** True if another shard has had the request of this removal too. */
function isKnown(state: MachineState, { by }: PendingRecord): boolean {
  if (by === undefined) return false;
  return isRemembered(state, by) || state.access.requests.changesOf(by.request).length > 0;
}

/**
 * Ends the start, and passes on the narrowings that the others may lack. Returns true if the
 * configuration may have changed.
 */
export function* turnOn(state: MachineState): Steps<boolean> {
  const { access } = state;
  assert(!syncOf(access).isOn && isAbreast(state), 'exchange: it begins once, after catching up');
  continueNewestBackup(state);
  const pending = [...access.all('pending')].sort(([a], [b]) => (a < b ? -1 : 1));
  const news = pending.flatMap(([, each]) => (isKnown(state, each) ? [] : [each]));
  const made = news.filter(({ of, isRepeated }) => of === null || isRepeated);
  // A record that has taken a removed one's name goes first, so it never has that one's tokens.
  const removals = made.flatMap(({ write, by }) => (by ? [write] : []));
  const undone = removals.length > 0 ? yield* storeNarrowings(state, removals) : [];
  const hasChanged = yield* applyJournal(state);
  const { seen, settled, restored } = syncOf(access);
  for (const [key] of pending) {
    access.put('pending', key, undefined);
    yield;
  }
  putSync(access, { isOn: true, restored: {} });
  const saved = news.flatMap(({ write, of }) => (of && !covers(seen, of) ? [write] : []));
  yield* passOn(state, saved, union(settled, intersection(seen, restored)));
  const recent = made.map(({ write }) => write);
  recent.push(...undone.filter(([key]) => !recent.some(([each]) => each === key)));
  yield* passOn(state, recent, syncOf(access).seen);
  return hasChanged || saved.length + recent.length > 0;
}

/**
 * A restored shard starts the exchange anew, as another origin. Of its backup's journal it keeps
 * only the narrowings, in case no other shard has them.
 */
export function restartSync(access: AccessTable): void {
  // These were passed on if the shard has begun the exchange since, and may have been undone.
  for (const [key, { write, of, by }] of [...access.all('pending')]) {
    access.put('pending', key, of === null ? undefined : { write, of, ...(by && { by }) });
  }
  const saved = access.get('sync', '');
  if (saved === undefined) return;
  const journal = journalOf(access);
  const { facts } = merge(journal);
  for (const change of journal) {
    for (const write of change.writes) {
      const isInEffect = isNarrowing(write) && isSameValue(write[1], facts.get(write[0]) ?? null);
      const outlastsName = isRemoval(write) && (change.level ?? 0) >= FEATURE_LEVEL_REMOVALS;
      if (!isInEffect && !outlastsName) continue;
      const { origin, request, principal } = change;
      const made = outlastsName && { by: { request, principal } };
      access.put('pending', write[0], { write, of: { [origin]: numberOf(change) }, ...made });
    }
    access.put('change', idOf(change), undefined);
  }
  for (const kind of ['peer', 'requests', 'keys'] as const) {
    for (const name of [...access.all(kind).keys()]) access.put(kind, name, undefined);
  }
  access.put('sync', '', {
    ...FIRST_SYNC_RECORD,
    restored: saved.isOn ? saved.seen : saved.restored,
  });
}
