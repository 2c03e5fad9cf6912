/** Records this shard's changes of the configuration in its journal, for the other shards. */
import { assert } from '../../../collections/assert.js';
import { byteText } from '../../../collections/byte-text.js';
import { CommandKind } from '../../../schema/commands.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { isPresent } from '../../../schema/flat-fields.js';
import { layoutOf } from '../../../schema/layouts.js';
import { ErrorReason } from '../../../schema/reasons.js';
import {
  digestOfTexts,
  FEATURE_LEVEL_REMOVALS,
  FEATURE_LEVEL_SYNC_V2,
  shardName,
} from '../../../schema/shards/layout.js';
import { ANONYMOUS } from '../../../schema/verbs.js';
import { subjectOf } from '../access/change.js';
import { type Command, PRINCIPAL_CLUSTER } from '../command.js';
import type { Handler } from '../commands/handler.js';
import type { MachineState, Sender } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { badRequestReason } from '../queries/bad-request-reason.js';
import { authorityOf } from './authority.js';
import { isNarrowing, isRemoval, kindOf, partsOf, type Write, writesBetween } from './facts.js';
import { originOf, type SharedChange, union, type Vector } from './journal.js';
import { areForeign, isSkippedCopy } from './late-copies.js';
import { disabledKey, observe } from './read-facts.js';
import { CHANGE_PART_BYTES, type PendingRecord } from './records.js';
import type { Request } from './requests.js';
import {
  addToJournal,
  isShared,
  isSyncV2,
  markRevoked,
  otherShards,
  peerOf,
  syncOf,
  takesPart,
  unorderedJournal,
} from './sync-state.js';

type Heading = Omit<SharedChange, 'origin' | 'seen' | 'shard' | 'writes'>;

const TOKEN_ID = /^[0-9a-f]{16}$/;
/** The request id with which a leader removes an expired token begins with this. */
export const EXPIRY_REQUEST = 'expired-';

/** Appends writes that are in effect already. Many of them become several changes. */
export function addOwnChange(
  state: MachineState,
  heading: Heading,
  writes: readonly Write[],
  knew: Vector = syncOf(state.access).seen,
): void {
  const { access, shards } = state;
  assert(syncOf(access).isOn, 'exchange: a shard that is starting journals no change of its own');
  const parts: Write[][] = [[]];
  let bytes = 0;
  for (const write of writes) {
    const { length } = JSON.stringify(write);
    if (bytes > 0 && bytes + length > CHANGE_PART_BYTES) {
      parts.push([]);
      bytes = 0;
    }
    parts.at(-1)?.push(write);
    bytes += length;
  }
  const [origin, shard] = [originOf(state.clusterId), shardName(shards, shards.self)];
  for (const part of parts) {
    const seen = union(knew, { [origin]: (syncOf(access).seen[origin] ?? 0) + 1 });
    addToJournal(state, { origin, seen, shard, ...heading, writes: part });
  }
}

export function markRevocations(state: MachineState, writes: readonly Write[]): void {
  for (const [key, value] of writes) {
    if (kindOf(key) === 'token' && value === null) markRevoked(state, partsOf(key)[0] as string);
  }
}

/** The digest of a command's fields. Unlike that of a stored result, it is equal in all shards. */
function contentOf(command: Command): string {
  // Each shard gets its own not_after, and a node of feature level 10 has no such field.
  const fields = layoutOf(command.kind)?.fields.filter(({ field }) => field.name !== 'not_after');
  const values = (fields ?? []).map((layout) => {
    const { name, type } = layout.field;
    if (name === 'actor' || name === 'reason' || !isPresent(command, layout)) return null;
    const [first = 0, second = 0] = layout.names.map((each) => Number(Reflect.get(command, each)));
    return type === 'text' || type === 'bytes' ? byteText(command.bytes, first, second) : first;
  });
  return digestOfTexts([JSON.stringify([command.kind, command.isPrefix, values])]);
}

function senderOf({ sender, appliedIndex, events }: MachineState): Sender | null {
  const isAhead = sender?.index === appliedIndex && sender.position === events.position - 1;
  return isAhead ? sender : null;
}

function principalName({ access }: MachineState, { principal }: Command): string {
  return principal === PRINCIPAL_CLUSTER ? 'cluster' : (access.nameOf(principal) ?? ANONYMOUS);
}

/** The feature level that every shard is known to have, up to the last that changed the merge. */
export function commonLevel(state: MachineState): number {
  const levels = otherShards(state).map((shard) => peerOf(state, shard)?.level ?? 0);
  return Math.min(FEATURE_LEVEL_REMOVALS, state.featureLevel, ...levels);
}

function isAbsent(state: MachineState, command: Command, { code, blob }: Outcome): boolean {
  if (code !== OutcomeCode.BadRequest) return false;
  return badRequestReason(state, command, byteText(blob, 0, blob.length)) === ErrorReason.Absent;
}

/**
 * Until the shard has caught up, it only remembers the narrowings that are still in effect. From
 * feature level 12, a removal stays although its name is used again (start.ts). A recovery is the
 * exception, because the operator would lose the administrator that it creates.
 */
function notePending(
  state: MachineState,
  command: Command,
  { request, principal }: Request,
  writes: readonly Write[],
): void {
  const { access } = state;
  const keepsRemovals =
    state.featureLevel >= FEATURE_LEVEL_REMOVALS && command.principal !== PRINCIPAL_CLUSTER;
  for (const write of writes) {
    const known = access.get('pending', write[0]);
    if (keepsRemovals && !isNarrowing(write) && known && isRemoval(known.write)) continue;
    // A narrowing from the backup must keep its date, or it would discard nothing (start.ts).
    const of = (isSyncV2(state) && known?.of) || null;
    const record: PendingRecord = {
      write,
      of,
      ...(of !== null && { isRepeated: true }),
      ...(keepsRemovals && isRemoval(write) && { by: { request, principal } }),
    };
    access.put('pending', write[0], isNarrowing(write) ? record : undefined);
  }
}

function headingOf(state: MachineState, command: Command): Omit<Heading, 'authority'> {
  const { bytes, kind } = command;
  const requestId = byteText(bytes, command.requestOffset, command.requestBytes);
  const content = contentOf(command);
  const isOfNode = command.principal === PRINCIPAL_CLUSTER;
  const attribution = [
    byteText(bytes, command.actorOffset, command.actorBytes),
    byteText(bytes, command.reasonOffset, command.reasonBytes),
  ] as const;
  const keptMs = Math.max(state.settings.resultRetentionMs, command.notAfter - state.now);
  const level = commonLevel(state);
  return {
    request: digestOfTexts([content + requestId]),
    content,
    principal: principalName(state, command),
    isSentOnce: isOfNode || senderOf(state)?.isSentOnce === true,
    ...(kind === CommandKind.Disable && { attribution }),
    ...(isOfNode && requestId.startsWith(EXPIRY_REQUEST) && { isExpiry: true }),
    ...(isSyncV2(state) && { keptMs: Math.ceil(keptMs) }),
    ...(level >= FEATURE_LEVEL_SYNC_V2 && { level }),
  };
}

/** The writes of a command that changed nothing here, but that the other shards must hear of. */
function restatedWrites(command: Command, { code }: Outcome): Write[] | null {
  const { kind, bytes, nameOffset, nameBytes, isPrefix } = command;
  // Another shard may have enabled the name meanwhile.
  if (kind === CommandKind.Disable && code === OutcomeCode.Ok) {
    return [[disabledKey(byteText(bytes, nameOffset, nameBytes), isPrefix), true, true]];
  }
  // A recovery begins with a removal, which may find nothing. Another shard that recovers with the
  // same token must still recognise it, or it would remove what the later steps have made.
  const isOfNode = command.principal === PRINCIPAL_CLUSTER;
  return isOfNode && kind === CommandKind.PrincipalRemove ? [] : null;
}

function runRecorded(rule: Handler, state: MachineState, command: Command, outcome: Outcome): void {
  const { access } = state;
  const { isOn } = syncOf(access);
  const heading = headingOf(state, command);
  if (isSkippedCopy(state, command, heading)) return;
  const authority = authorityOf(state, command, senderOf(state));
  if (authority === null) {
    outcome.code = OutcomeCode.Forbidden;
    outcome.message = 'the caller lost the right to this change before it was made';
    return;
  }
  const made = writesBetween(...observe(state, () => rule(state, command, outcome)));
  markRevocations(state, made);
  if (isAbsent(state, command, outcome)) {
    // The token may have been made in a shard that is down.
    const id = command.kind === CommandKind.TokenRevoke ? subjectOf(command) : '';
    if (TOKEN_ID.test(id)) markRevoked(state, id);
    // A script that repeats a removal for each shard must not fail because the shards were faster.
    const repeated = unorderedJournal(access).filter(({ content }) => content === heading.content);
    if (areForeign(state, repeated)) {
      Object.assign(outcome, { code: OutcomeCode.Ok, blob: new Uint8Array(0), message: '' });
    }
  }
  const writes = made.length > 0 ? made : restatedWrites(command, outcome);
  if (writes === null || !takesPart(state)) return;
  if (isOn) addOwnChange(state, { ...heading, authority }, writes);
  else notePending(state, command, heading, writes);
}

/** Wraps the rule of a change of the configuration. Without shards it adds nothing. */
export function shared(rule: Handler): Handler {
  return (state, command, outcome) => {
    if (isShared(state)) runRecorded(rule, state, command, outcome);
    else rule(state, command, outcome);
  };
}
