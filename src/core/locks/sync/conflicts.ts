/** Reports the writes that a merge has discarded or overridden, each once. */
import { OutcomeCode } from '../../../schema/errors.js';
import { EventKind } from '../../../schema/events.js';
import type { AccessTable } from '../access/access-table.js';
import { adminEvent } from '../commands/admin.js';
import type { Job } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import { idOf, type SharedChange } from './journal.js';
import type { Merged } from './merge.js';
import { CONFLICTS_MAX, type Conflict, type JournalRecord } from './records.js';
import { BY_CLUSTER } from './store-facts.js';
import { isSyncV2, putSync, syncOf } from './sync-state.js';

const CONFLICT_KEYS_MAX = 4;
const CONFLICT_KEY_BYTES_MAX = 128;

function report(state: MachineState, change: SharedChange, merged: Merged): void {
  const { access, now: at } = state;
  const id = idOf(change);
  const record = access.get('change', id) as JournalRecord;
  const discarded = merged.discarded.get(change) ?? [];
  const all = [...discarded, ...(merged.overridden.get(change) ?? [])];
  if (all.length <= record.reported) return;
  access.put('change', id, { ...record, reported: all.length });
  const keys = all.slice(0, CONFLICT_KEYS_MAX).map((key) => key.slice(0, CONFLICT_KEY_BYTES_MAX));
  const cause = discarded.length > 0 ? 'discarded' : 'overridden';
  const { shard, principal } = change;
  const conflict: Conflict = { cause, shard, principal, keys, at, ...(isSyncV2(state) && { id }) };
  putSync(access, { conflicts: [...syncOf(access).conflicts, conflict].slice(-CONFLICTS_MAX) });
  const code = cause === 'discarded' ? OutcomeCode.Forbidden : OutcomeCode.Conflict;
  adminEvent(state, BY_CLUSTER, EventKind.Refused, 0).cause = code;
}

/** A write counts again when a copy of its rival arrives that had seen it. */
function withdrawCleared(access: AccessTable, merged: Merged): void {
  const conflicts: Conflict[] = [];
  for (const conflict of syncOf(access).conflicts) {
    const record = access.get('change', conflict.id ?? '');
    if (record && conflict.cause === 'discarded' && !merged.discarded.has(record.change)) {
      access.put('change', idOf(record.change), { ...record, reported: 0 });
    } else conflicts.push(conflict);
  }
  putSync(access, { conflicts });
}

export function* reportConflicts(state: MachineState, merged: Merged): Job {
  withdrawCleared(state.access, merged);
  for (const change of new Set([...merged.discarded.keys(), ...merged.overridden.keys()])) {
    report(state, change, merged);
    yield;
  }
}
