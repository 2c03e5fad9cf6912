/**
 * Brings a shard's configuration into line with its journal.
 *
 * Invariant: afterwards, each fact that the journal writes has its merged value, unless the shard
 * defers it or cannot store it (store-facts.ts). No command is applied in between.
 */
import { assert } from '../../../collections/assert.js';
import type { Steps } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import { reportConflicts } from './conflicts.js';
import {
  FACT_KINDS,
  type FactKind,
  type Facts,
  isNarrowing,
  isSameValue,
  kindOf,
  type Write,
  writesBetween,
} from './facts.js';
import type { SharedChange } from './journal.js';
import { append, mergeInSteps } from './merge.js';
import { factReader, observe, settingFacts } from './read-facts.js';
import { STORED_AT_ONCE_MAX } from './records.js';
import { type Disablers, storeFacts } from './store-facts.js';
import { isSyncV2, journalOf, putSync, syncOf } from './sync-state.js';

function disablersIn(journal: readonly SharedChange[]): Disablers {
  const disablers = new Map<string, SharedChange>();
  for (const change of journal) {
    const [first] = change.writes;
    if (first !== undefined && change.attribution) disablers.set(first[0], change);
  }
  return disablers;
}

/** Stores the facts in one step. Returns the writes that had an effect. */
export function store(
  state: MachineState,
  facts: Facts,
  disablers = disablersIn(journalOf(state.access)),
): Write[] {
  state.jobs.stepsLeft -= facts.size;
  return writesBetween(...observe(state, () => storeFacts(state, facts, disablers)));
}

/**
 * The facts that differ from the configuration. Callers are admitted between two steps of a long
 * merge, so those that take access away come first. Each other comes after what it refers to.
 */
function* differences(state: MachineState, facts: Facts): Steps<Write[]> {
  const read = factReader(state);
  const groups = new Map<FactKind | 'narrowing', Write[]>();
  for (const [key, value] of facts) {
    yield;
    const write: Write = [key, value, read(key)];
    if (isSameValue(value, write[2])) continue;
    append(groups, isNarrowing(write) ? 'narrowing' : kindOf(key), write);
  }
  return (['narrowing', ...FACT_KINDS] as const).flatMap((group) => groups.get(group) ?? []);
}

/** Returns true if the configuration has changed. */
function* storeInSteps(state: MachineState, facts: Facts, disablers: Disablers): Steps<boolean> {
  if (!isSyncV2(state)) return store(state, facts, disablers).length > 0;
  const writes = yield* differences(state, facts);
  for (let at = 0; at < writes.length; at += STORED_AT_ONCE_MAX) {
    const part = writes.slice(at, at + STORED_AT_ONCE_MAX);
    store(state, new Map(part.map(([key, value]) => [key, value])), disablers);
    yield;
  }
  return writes.length > 0;
}

/** Returns true if the configuration has changed, so that waits may have lost their right. */
export function* applyJournal(state: MachineState): Steps<boolean> {
  const { access } = state;
  const { unsafe, position } = syncOf(access);
  const journal = journalOf(access);
  const merged = yield* mergeInSteps(journal, state.featureLevel);
  const [{ facts }, present] = [merged, settingFacts(state)];
  const deferred = unsafe.filter(
    (key) => facts.has(key) && !isSameValue(facts.get(key) ?? null, present.get(key) ?? null),
  );
  for (const key of deferred) facts.delete(key);
  const hasChanged = yield* storeInSteps(state, facts, disablersIn(journal));
  assert(syncOf(access).position === position, 'exchange: the journal does not grow in a merge');
  putSync(access, { isBehind: false, held: deferred });
  yield* reportConflicts(state, merged);
  return hasChanged;
}
