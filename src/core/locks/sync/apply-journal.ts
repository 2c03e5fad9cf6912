/** Brings a shard's configuration into line with its journal, and reports the writes that lost. */
import { OutcomeCode } from '../../../schema/errors.js';
import { EventKind } from '../../../schema/events.js';
import type { Command } from '../command.js';
import { namedEvent } from '../commands/admin.js';
import { endRevokedWaits } from '../grants/revoked-names.js';
import type { MachineState } from '../machine-state.js';
import { type Facts, isSameValue, type Write, writesBetween } from './facts.js';
import { idOf, type SharedChange } from './journal.js';
import { type Merged, merge } from './merge.js';
import { observe, settingFacts } from './read-facts.js';
import { CONFLICTS_MAX, type Conflict, type JournalRecord } from './records.js';
import { storeFacts } from './store-facts.js';
import { journalOf, putSync, syncOf } from './sync-state.js';

const CONFLICT_KEYS_MAX = 4;
const CONFLICT_KEY_BYTES_MAX = 128;

/** Returns the writes that had an effect. */
export function store(state: MachineState, command: Command, facts: Facts): Write[] {
  const disablerOf = (key: string): SharedChange | undefined =>
    journalOf(state.access)
      .filter(({ attribution, writes }) => attribution && writes[0]?.[0] === key)
      .at(-1);
  return writesBetween(...observe(state, () => storeFacts(state, command, facts, disablerOf)));
}

function reportConflicts(state: MachineState, command: Command, merged: Merged): void {
  const { access, now: at } = state;
  for (const change of new Set([...merged.discarded.keys(), ...merged.overridden.keys()])) {
    const record = access.get('change', idOf(change)) as JournalRecord;
    const [discarded = [], overridden = []] = [merged.discarded, merged.overridden].map((each) =>
      each.get(change),
    );
    const all = [...discarded, ...overridden];
    if (all.length <= record.reported) continue;
    access.put('change', idOf(change), { ...record, reported: all.length });
    const keys = all.slice(0, CONFLICT_KEYS_MAX).map((key) => key.slice(0, CONFLICT_KEY_BYTES_MAX));
    const cause = discarded.length > 0 ? 'discarded' : 'overridden';
    const conflict: Conflict = {
      cause,
      shard: change.shard,
      principal: change.principal,
      keys,
      at,
    };
    putSync(access, { conflicts: [...syncOf(access).conflicts, conflict].slice(-CONFLICTS_MAX) });
    const code = cause === 'discarded' ? OutcomeCode.Forbidden : OutcomeCode.Conflict;
    namedEvent(state, command, EventKind.Refused).cause = code;
  }
}

export function applyJournal(state: MachineState, command: Command): void {
  const { access } = state;
  const journal = journalOf(access);
  const merged = merge(journal);
  const present = settingFacts(state);
  const held = syncOf(access).unsafe.filter(
    (key) =>
      merged.facts.has(key) &&
      !isSameValue(merged.facts.get(key) ?? null, present.get(key) ?? null),
  );
  for (const key of held) merged.facts.delete(key);
  const writes = store(state, command, merged.facts);
  putSync(access, { isBehind: false, held });
  reportConflicts(state, command, merged);
  state.jobs.stepsLeft -= merged.facts.size + journal.length;
  if (writes.length > 0) state.jobs.after(endRevokedWaits(state));
}
