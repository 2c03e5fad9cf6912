/**
 * The commands that change the shard map. Only the owner of a slot raises its epoch, and it stops
 * serving the slot in the same entry, so a name never has two owners (I12).
 */
import { byteText } from '../../../collections/byte-text.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { EventKind, ShardsAction } from '../../../schema/events.js';
import {
  addHashSlots,
  HASH_SLOTS,
  type HashSlotSet,
  hasHashSlot,
  noHashSlots,
} from '../../../schema/shards/hash-slot.js';
import {
  layoutDigest,
  liveShards,
  mergeRecords,
  PREFIXES_MAX,
  parseShardRecord,
  type ShardRecord,
  shardNumbered,
  withPrefix,
  withShard,
} from '../../../schema/shards/layout.js';
import { localOwnership, rewrite, runsOf, type Table } from '../../../schema/shards/table.js';
import { invalid, type RuleViolation, tooMany } from '../access/change.js';
import type { Command } from '../command.js';
import { refuseField } from '../dedup/requests.js';
import type { HashSlotScan, MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { beginGrace } from '../restart-grace.js';
import { scanHashSlots } from '../shards/hash-slot-scan.js';
import { namedEvent, once } from './admin.js';
import type { Handler } from './handler.js';

/** A pass over a table takes about as long as this many steps. */
const TABLE_STEPS = 1_024;
const NO_TABLE = invalid('prefix', 'the layout does not have this prefix');
const OTHER_LAYOUT = conflict('this shard has another layout');

function conflict(message: string): RuleViolation {
  return { code: OutcomeCode.Conflict, field: '', message };
}

type Rule = (state: MachineState, command: Command, outcome: Outcome) => RuleViolation | null;

function changeBy(rule: Rule): Handler {
  return once((state, command, outcome) => {
    const refusal = rule(state, command, outcome);
    state.jobs.stepsLeft -= TABLE_STEPS;
    if (refusal === null) return;
    refuseField(outcome, refusal.code, refusal.field);
    outcome.message = refusal.message;
  });
}

/** Emits the event of a change, with a revision above `floor`. */
export function announce(state: MachineState, command: Command, action: number, floor = 0): number {
  const before = state.revision;
  state.revision = Math.max(before, floor);
  const event = namedEvent(state, command, EventKind.Shards);
  event.place = before;
  event.cause = action;
  return event.revision;
}

function prefixOf({ bytes, tablePrefixOffset, tablePrefixBytes }: Command): string {
  return byteText(bytes, tablePrefixOffset, tablePrefixBytes);
}

function namedTable({ shards }: MachineState, command: Command): Table | undefined {
  const named = prefixOf(command);
  return shards.tables.find(({ prefix }) => prefix === named);
}

function hashSlotsOf({ bytes, slotSetOffset, slotSetBytes }: Command): HashSlotSet {
  return bytes.subarray(slotSetOffset, slotSetOffset + slotSetBytes);
}

function hasLayout({ shards }: MachineState, command: Command): boolean {
  const { bytes, layoutDigestOffset: at, layoutDigestBytes } = command;
  return shards.isSharded && byteText(bytes, at, layoutDigestBytes) === layoutDigest(shards);
}

/** The shards after the merge of one record. */
function mergeShard(state: MachineState, text: string): readonly ShardRecord[] | RuleViolation {
  const { shards } = state;
  const given = parseShardRecord(text);
  if (given === null) return invalid('shard_record', 'shard_record is not the JSON of a shard');
  const record = mergeRecords(
    shardNumbered(shards, given.number) ?? given,
    given,
    state.featureLevel,
  );
  if (record === null) return conflict(`shard ${given.number} is another cluster in this layout`);
  const isSelf = !shards.isSharded || record.number === shards.self;
  if (isSelf !== (record.cluster_id === state.clusterId)) {
    return conflict(`this cluster is not the shard ${record.name}`);
  }
  if (!shards.isSharded && record.number !== 0 && state.hasGranted) {
    return conflict('this cluster has granted locks, so it cannot become a new shard');
  }
  const merged = withShard(shards.shards, record);
  const namesakes = liveShards({ shards: merged }).filter(({ name }) => name === record.name);
  return namesakes.length > 1 ? conflict(`another shard has the name ${record.name}`) : merged;
}

function mergeLayout(
  state: MachineState,
  command: Command,
  outcome: Outcome,
): RuleViolation | null {
  const { shards } = state;
  const { bytes, shardRecordOffset: at, shardRecordBytes } = command;
  const records = at < 0 ? shards.shards : mergeShard(state, byteText(bytes, at, shardRecordBytes));
  if ('code' in records) return records;
  if (records[0] === undefined) return conflict('this cluster has no shards');
  const tables = withPrefix(shards.tables, prefixOf(command));
  if (tables.length > PREFIXES_MAX) {
    return tooMany('prefixes', `the layout has ${PREFIXES_MAX} prefixes already`);
  }
  const isSame = JSON.stringify(records) === JSON.stringify(shards.shards);
  if (isSame && tables === shards.tables) return null;
  if (!shards.isSharded) shards.self = records[0].number;
  shards.shards = records;
  shards.setTables(tables);
  outcome.revision = announce(state, command, ShardsAction.Layout);
  return null;
}

/** Picks the slots to give. During its detour, a slot may only return to its previous owner. */
function choose(state: MachineState, command: Command, table: Table, busy: HashSlotSet): Choice {
  const asked = hashSlotsOf(command);
  const limit = command.slotsMax < 0 ? HASH_SLOTS : command.slotsMax;
  const choice = { slots: noHashSlots(), count: 0, kept: 0, detourMs: 0 };
  for (const { start, end, ownership } of runsOf(table)) {
    if (ownership.owner !== state.shards.self) continue;
    const detourMs = ownership.previous === command.toShard ? 0 : ownership.detourUntil - state.now;
    for (let hashSlot = start; hashSlot < end; hashSlot += 1) {
      if (!hasHashSlot(asked, hashSlot)) continue;
      choice.detourMs = Math.max(choice.detourMs, detourMs);
      if (detourMs > 0 || hasHashSlot(busy, hashSlot) || choice.count === limit) {
        choice.kept += 1;
        continue;
      }
      addHashSlots(choice.slots, hashSlot);
      choice.count += 1;
    }
  }
  return command.atomic && choice.kept > 0 ? { ...choice, count: 0 } : choice;
}

interface Choice {
  readonly slots: HashSlotSet;
  readonly count: number;
  readonly detourMs: number;
}

function give(state: MachineState, command: Command, outcome: Outcome): RuleViolation | null {
  const { shards, now } = state;
  const { toShard, pauseMs } = command;
  const before = namedTable(state, command);
  if (before === undefined) return NO_TABLE;
  if (toShard === shards.self || shardNumbered(shards, toShard)?.state !== 'active') {
    return invalid('to_shard', `shard ${toShard} is this one, closed, or not in the layout`);
  }
  if (!shards.isAttached) return conflict('this shard was restored, and has not rejoined');
  // A holder from before the restore may still be at work in a slot that looks idle.
  if (now < state.grantsFrom) return conflict('the grace period of a restore has not ended');
  if (state.hashSlotScan === null) state.jobs.before(scanHashSlots(state, before));
  const { busy, detourMs, kept, keptMs } = state.hashSlotScan as HashSlotScan;
  state.hashSlotScan = null;
  const choice = choose(state, command, before, busy);
  outcome.token = choice.count;
  outcome.ttlMs = choice.detourMs;
  let table = before;
  if (choice.count > 0) {
    const epoch = announce(state, command, ShardsAction.Given);
    const ownership = localOwnership({ owner: toShard, previous: shards.self, epoch, detourMs });
    table = rewrite(table, choice.slots, () => ({ ...ownership, changedAt: epoch }));
    if (keptMs > detourMs) {
      const longer = kept.map((bits, at) => bits & (choice.slots[at] as number));
      table = rewrite(table, longer, (given) => ({ ...given, detourMs: keptMs }));
    }
    outcome.revision = epoch;
  }
  if (pauseMs >= 0) {
    const pausedUntil = pauseMs === 0 ? 0 : now + pauseMs;
    table = rewrite(table, hashSlotsOf(command), (ownership) =>
      ownership.owner === shards.self ? { ...ownership, pausedUntil } : ownership,
    );
    outcome.revision ||= announce(state, command, ShardsAction.Paused);
  }
  if (table !== before) shards.replace(table);
  return null;
}

function copy(state: MachineState, command: Command, outcome: Outcome): RuleViolation | null {
  const { shards } = state;
  const { toShard: owner, fromShard: previous, epoch, detourMs } = command;
  if (!hasLayout(state, command)) return OTHER_LAYOUT;
  const before = namedTable(state, command);
  if (before === undefined) return NO_TABLE;
  const source = shardNumbered(shards, previous);
  if (source === undefined || shardNumbered(shards, owner) === undefined || owner === previous) {
    return invalid('to_shard', 'to_shard and from_shard must be two shards of the layout');
  }
  const isTaken = owner === shards.self;
  const floor = isTaken ? epoch : 0;
  const hasDetour = isTaken && detourMs > 0 && source.state !== 'removed';
  const detourUntil = hasDetour ? state.now + detourMs : 0;
  const takenAt = Math.max(state.revision, floor) + 1;
  const copied = { ...localOwnership({ owner, previous, epoch, detourMs }), detourUntil };
  let [isNews, isOwn] = [false, false];
  const table = rewrite(before, hashSlotsOf(command), (ownership) => {
    if (epoch <= ownership.epoch) return ownership;
    isNews = true;
    isOwn ||= shards.isAttached && ownership.owner === shards.self;
    return { ...copied, changedAt: isTaken ? takenAt : ownership.changedAt };
  });
  if (isOwn) return conflict('this shard owns such a slot, and has not given it away');
  if (!isNews) return null;
  shards.replace(table);
  outcome.revision = announce(state, command, ShardsAction.Copied, floor);
  return null;
}

function attach(state: MachineState, command: Command, outcome: Outcome): RuleViolation | null {
  const { shards } = state;
  if (!hasLayout(state, command)) return OTHER_LAYOUT;
  if (shards.isAttached) return null;
  const { base } = shardNumbered(shards, shards.self) as ShardRecord;
  if (base === 0) return conflict('the layout has no base for this shard yet');
  outcome.revision = announce(state, command, ShardsAction.Attached, base);
  shards.isAttached = true;
  shards.restoredGraceMs = 0;
  state.idleFloor = state.revision;
  beginGrace(state, command.graceMs);
  return null;
}

export const SHARD_HANDLERS = {
  ShardLayout: changeBy(mergeLayout),
  ShardGive: changeBy(give),
  ShardCopy: changeBy(copy),
  ShardAttach: changeBy(attach),
};
