/**
 * Derives a new cluster's initial state from a backup (I2). Settings, the access state, disabled
 * names and ended leases are kept; sessions, leases, waits, results and locks are dropped.
 *
 * The old cluster may have made grants after the backup. The revision bump exceeds their tokens,
 * and the grace outlasts their leases.
 */

import type { StateDigest } from '../../../collections/digest.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { EventKind, LeaseEnd } from '../../../schema/events.js';
import { FEATURE_LEVEL_PRIMITIVES } from '../../../schema/primitives.js';
import { FEATURE_LEVEL_SHARDS, type Layout } from '../../../schema/shards/layout.js';
import { initialTable } from '../../../schema/shards/table.js';
import { markRestored, type RestoreMark } from '../access/restore-mark.js';
import { type Command, PRINCIPAL_CLUSTER } from '../command.js';
import { enterLevel } from '../feature-levels.js';
import { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { type FloorInputs, revisionBumpOf } from '../revision-floors.js';
import { restartSync } from '../sync/start.js';

const TAG_GRACE = 12;

export interface RestoredLayout extends Layout {
  readonly self: number;
}

/** The inputs of a restore, which must be the same on every node of the new cluster. */
export interface RestoreInputs extends FloorInputs {
  /** Cluster time in ms during which nothing is granted. */
  readonly graceMs: number;
  /** The layout, and which of its shards the new cluster is. By default, as in the old state. */
  readonly placement?: RestoredLayout | undefined;
  readonly mark?: RestoreMark;
}

/** The state of the new cluster, at the same index and stamp. `source` stays as it is. */
export function restoredState(
  source: MachineState,
  inputs: RestoreInputs,
  digestKey: Uint32Array,
  hashSeeds: Uint32Array,
): MachineState {
  const state = new MachineState({ ...source.settings }, digestKey, hashSeeds);
  state.appliedIndex = source.appliedIndex;
  state.now = source.now;
  state.revision = revisionBumpOf(source.revision, inputs);
  // Any lock may have changed after the backup, so no earlier expected_revision may match.
  state.idleFloor = state.revision;
  state.sessionNumber = source.sessionNumber;
  state.results.lastOrdinal = source.results.lastOrdinal;
  state.grantsFrom = source.now + inputs.graceMs;
  enterLevel(state, source.featureLevel);
  copyEnded(source, state);
  copyDisabled(source, state);
  for (const [key, text] of Object.entries(source.access.texts)) state.access.load(key, text);
  restartSync(state.access);
  const placement = inputs.placement ?? source.shards;
  const { mark, graceMs } = inputs;
  if (placement.shards.length > 0) detach(state, placement, mark?.estimateMs ?? graceMs);
  if (mark !== undefined) markRestored(state, source.clusterId, mark, graceMs);
  return state;
}

/**
 * A backup cannot know what its shard gave away later, so the rows are dropped and the shard owns
 * nothing until it rejoins. With its new cluster id, it accepts no row that was read before.
 */
function detach(state: MachineState, from: RestoredLayout, graceMs: number): void {
  const { shards } = state;
  if (state.featureLevel < FEATURE_LEVEL_SHARDS) enterLevel(state, FEATURE_LEVEL_SHARDS);
  shards.self = from.self;
  shards.shards = from.shards.map((each) =>
    each.number === from.self ? { ...each, cluster_id: state.clusterId, base: 0 } : each,
  );
  shards.setTables(from.tables.map(({ prefix }) => initialTable(prefix)));
  shards.isAttached = false;
  shards.restoredGraceMs = graceMs;
  state.grantsFrom = 0;
}

/** Disabled names stay disabled. */
function copyDisabled(source: MachineState, state: MachineState): void {
  const { disabled, store } = source;
  const copy = (handle: number): number => {
    if (handle === 0) return 0;
    return state.store.store(store.pageOf(handle), store.offsetOf(handle), store.lengthOf(handle));
  };
  for (let position = 0; position < disabled.count; position += 1) {
    const rule = disabled.at(position);
    const { name, actor, reason } = rule;
    state.disabled.add({ ...rule, name: copy(name), actor: copy(actor), reason: copy(reason) });
  }
}

/** Copies the ended leases, then ends the held ones in token order. */
function copyEnded(source: MachineState, state: MachineState): void {
  const { ended, leases } = source;
  for (let position = 0; position < ended.count; position += 1) {
    const slot = ended.slotAt(position);
    const [id0, id1] = [ended.wordOf(slot, 0), ended.wordOf(slot, 1)];
    const [id2, id3] = [ended.wordOf(slot, 2), ended.wordOf(slot, 3)];
    const [principal, cause] = [ended.principalOf(slot), ended.causeOf(slot)];
    state.ended.add(id0, id1, id2, id3, principal, cause, ended.revisionOf(slot));
  }
  const held: number[] = [];
  for (let slot = 0; slot <= leases.slots.highest; slot += 1) {
    if (leases.isLive(slot) && !leases.isSetEntry(slot) && !leases.isDelay(slot)) held.push(slot);
  }
  held.sort((a, b) => (leases.token[a] as number) - (leases.token[b] as number));
  for (const slot of held) {
    state.ended.add(
      leases.id0[slot] as number,
      leases.id1[slot] as number,
      leases.id2[slot] as number,
      leases.id3[slot] as number,
      leases.principal[slot] as number,
      LeaseEnd.Restored,
      state.revision,
    );
  }
}

/** Adds the grace to the digest. A state without one adds nothing. */
export function digestGrace(state: MachineState, sum: StateDigest): void {
  if (state.grantsFrom === 0) return;
  const { hash } = state;
  hash.begin(TAG_GRACE);
  hash.number(state.grantsFrom);
  // With sets, a lock that has only waiters may be reserved or not, and no lock's hash says which.
  if (state.featureLevel >= FEATURE_LEVEL_PRIMITIVES) hash.number(state.reserved.count);
  hash.finish();
  sum.add(hash.h0, hash.h1, hash.h2, hash.h3);
}

/** Applies the first entry after a restore, which emits the audit stream's first event. */
export function applyRestored(state: MachineState, command: Command, outcome: Outcome): void {
  if (command.principal !== PRINCIPAL_CLUSTER) {
    outcome.code = OutcomeCode.Forbidden;
    return;
  }
  const event = state.events.add();
  event.kind = EventKind.Restored;
  event.revision = state.nextRevision();
  event.token = 0;
  event.place = 0;
  event.cause = 0;
  event.principal = command.principal;
  event.name = 0;
}
