/** How a shard begins the exchange: after an upgrade, after it was added, and after a restore. */
import { liveShards } from '../../../schema/shards/layout.js';
import type { AccessTable } from '../access/access-table.js';
import type { Command } from '../command.js';
import { endRevokedWaits } from '../grants/revoked-names.js';
import type { MachineState } from '../machine-state.js';
import { applyJournal, store } from './apply-journal.js';
import { type Facts, isNarrowing, isSameValue, type Write } from './facts.js';
import { covers, idOf, intersection, numberOf, sizeOf, union, type Vector } from './journal.js';
import { merge } from './merge.js';
import { addOwnChange, markRevocations } from './own-changes.js';
import { FIRST_SYNC_RECORD } from './records.js';
import { journalOf, peerOf, putSync, syncOf } from './sync-state.js';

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

/** `knew` are the changes that the narrowings come after. They are concurrent with all others. */
function passOn(state: MachineState, command: Command, given: Write[], knew: Vector): void {
  if (given.length === 0) return;
  const facts: Facts = new Map(given.map(([key, value]) => [key, value]));
  // The removal of a principal also ends what it has been given since.
  const writes = [...given, ...store(state, command, facts).filter(([key]) => !facts.has(key))];
  markRevocations(state, writes);
  addOwnChange(state, { ...HEADING, request: state.clusterId }, writes, knew);
  applyJournal(state, command);
  state.jobs.after(endRevokedWaits(state));
}

/** Call it when the shard has caught up. It passes on the narrowings that the others may lack. */
export function turnOn(state: MachineState, command: Command): void {
  const { access } = state;
  continueNewestBackup(state);
  applyJournal(state, command);
  const { seen, settled, restored } = syncOf(access);
  const pending = [...access.all('pending')].sort(([a], [b]) => (a < b ? -1 : 1));
  for (const [key] of pending) access.put('pending', key, undefined);
  putSync(access, { isOn: true, restored: {} });
  const saved = pending.flatMap(([, { write, of }]) => (of && !covers(seen, of) ? [write] : []));
  passOn(state, command, saved, union(settled, intersection(seen, restored)));
  const recent = pending.flatMap(([, { write, of }]) => (of === null ? [write] : []));
  passOn(state, command, recent, syncOf(access).seen);
}

/**
 * A restored shard starts the exchange anew, as another origin. Of its backup's journal it keeps
 * only the narrowings, in case no other shard has them.
 */
export function restartSync(access: AccessTable): void {
  // These were passed on if the shard has begun the exchange since, and may have been undone.
  for (const [key, { of }] of [...access.all('pending')]) {
    if (of === null) access.put('pending', key, undefined);
  }
  const saved = access.get('sync', '');
  if (saved === undefined) return;
  const journal = journalOf(access);
  const { facts } = merge(journal);
  for (const change of journal) {
    for (const write of change.writes) {
      if (!isNarrowing(write) || !isSameValue(write[1], facts.get(write[0]) ?? null)) continue;
      access.put('pending', write[0], { write, of: { [change.origin]: numberOf(change) } });
    }
    access.put('change', idOf(change), undefined);
  }
  for (const number of [...access.all('peer').keys()]) access.put('peer', number, undefined);
  access.put('sync', '', {
    ...FIRST_SYNC_RECORD,
    restored: saved.isOn ? saved.seen : saved.restored,
  });
}
