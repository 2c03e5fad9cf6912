/** Records this shard's changes of the configuration in its journal, for the other shards. */
import { byteText } from '../../../collections/byte-text.js';
import { CommandKind } from '../../../schema/commands.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { isPresent } from '../../../schema/flat-fields.js';
import { layoutOf } from '../../../schema/layouts.js';
import { ErrorReason } from '../../../schema/reasons.js';
import { digestOfTexts, FEATURE_LEVEL_SYNC, shardName } from '../../../schema/shards/layout.js';
import { ANONYMOUS } from '../../../schema/verbs.js';
import { subjectOf } from '../access/change.js';
import { type Command, PRINCIPAL_CLUSTER } from '../command.js';
import type { Handler } from '../commands/handler.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { badRequestReason } from '../queries/bad-request-reason.js';
import { authorityOf } from './authority.js';
import { isNarrowing, kindOf, partsOf, type Write, writesBetween } from './facts.js';
import { originOf, type SharedChange, union } from './journal.js';
import { observe } from './read-facts.js';
import { CHANGE_PART_BYTES } from './records.js';
import { addToJournal, markRevoked, syncOf, takesPart } from './sync-state.js';

type Heading = Omit<SharedChange, 'origin' | 'seen' | 'shard' | 'writes'>;

const TOKEN_ID = /^[0-9a-f]{16}$/;
const NO_SENDER = { tokenId: '', isSentOnce: false };

/** Appends writes that are in effect already. Many of them become several changes. */
export function addOwnChange(
  state: MachineState,
  heading: Heading,
  writes: readonly Write[],
): void {
  const { access, shards } = state;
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
    const { seen: before } = syncOf(access);
    const seen = union(before, { [origin]: (before[origin] ?? 0) + 1 });
    addToJournal(state, { origin, seen, shard, ...heading, writes: part });
  }
}

export function markRevocations({ access }: MachineState, writes: readonly Write[]): void {
  for (const [key, value] of writes) {
    if (kindOf(key) === 'token' && value === null) markRevoked(access, partsOf(key)[0] as string);
  }
}

/** The digest of a command's fields. Unlike that of a stored result, it is equal in all shards. */
function contentOf(command: Command): string {
  const values = (layoutOf(command.kind)?.fields ?? []).map((layout) => {
    const { name, type } = layout.field;
    if (name === 'actor' || name === 'reason' || !isPresent(command, layout)) return null;
    const [first = 0, second = 0] = layout.names.map((each) => Number(Reflect.get(command, each)));
    return type === 'text' || type === 'bytes' ? byteText(command.bytes, first, second) : first;
  });
  return digestOfTexts([JSON.stringify([command.kind, command.isPrefix, values])]);
}

function senderOf({ sender, appliedIndex, events }: MachineState): typeof NO_SENDER {
  const isAhead = sender?.index === appliedIndex && sender.position === events.position - 1;
  return isAhead ? sender : NO_SENDER;
}

function principalName({ access }: MachineState, { principal }: Command): string {
  return principal === PRINCIPAL_CLUSTER ? 'cluster' : (access.nameOf(principal) ?? ANONYMOUS);
}

function hasForeign(state: MachineState, isMeant: (change: SharedChange) => boolean): boolean {
  const own = originOf(state.clusterId);
  const changes = [...state.access.all('change').values()].map(({ change }) => change);
  const meant = changes.filter(isMeant);
  return meant.length > 0 && meant.every(({ origin }) => origin !== own);
}

function isAbsent(state: MachineState, command: Command, { code, blob }: Outcome): boolean {
  if (code !== OutcomeCode.BadRequest) return false;
  return badRequestReason(state, command, byteText(blob, 0, blob.length)) === ErrorReason.Absent;
}

/** Until the shard has caught up, it only remembers the narrowings that are still in effect. */
function remember({ access }: MachineState, writes: readonly Write[]): void {
  for (const write of writes) {
    access.put('pending', write[0], isNarrowing(write) ? { write, of: null } : undefined);
  }
}

function runRecorded(rule: Handler, state: MachineState, command: Command, outcome: Outcome): void {
  const { access } = state;
  const { bytes, requestOffset, requestBytes } = command;
  const sender = senderOf(state);
  const { isOn } = syncOf(access);
  const content = contentOf(command);
  const request = digestOfTexts([content + byteText(bytes, requestOffset, requestBytes)]);
  // This is the late copy of a request that has arrived from another shard, and may be undone.
  if (isOn && hasForeign(state, (each) => each.request === request)) return;
  const authority = authorityOf(access, command, sender.tokenId);
  if (authority === null) {
    outcome.code = OutcomeCode.Forbidden;
    outcome.message = 'the caller lost the right to this change before it was made';
    return;
  }
  const principal = principalName(state, command);
  const writes = writesBetween(...observe(state, () => rule(state, command, outcome)));
  markRevocations(state, writes);
  if (isAbsent(state, command, outcome)) {
    // The token may have been made in a shard that is down.
    const id = command.kind === CommandKind.TokenRevoke ? subjectOf(command) : '';
    if (TOKEN_ID.test(id)) markRevoked(access, id);
    // A script that repeats a removal for each shard must not fail because the shards were faster.
    if (hasForeign(state, (each) => each.content === content)) {
      Object.assign(outcome, { code: OutcomeCode.Ok, blob: new Uint8Array(0), message: '' });
    }
  }
  if (!takesPart(state)) return;
  const attribution = command.kind === CommandKind.Disable && {
    attribution: [
      byteText(bytes, command.actorOffset, command.actorBytes),
      byteText(bytes, command.reasonOffset, command.reasonBytes),
    ] as const,
  };
  const isOfNode = command.principal === PRINCIPAL_CLUSTER;
  const isSentOnce = sender.isSentOnce || isOfNode;
  const heading = { request, content, authority, principal, isSentOnce, ...attribution };
  // A recovery begins with a removal, which may find nothing. Another shard that recovers with the
  // same token must still recognise it, or it would remove what the later steps have made.
  const isRecovery = isOfNode && command.kind === CommandKind.PrincipalRemove;
  if (!isOn) remember(state, writes);
  else if (writes.length > 0 || isRecovery) addOwnChange(state, heading, writes);
}

/** Wraps the rule of a change of the configuration. Without shards it adds nothing. */
export function shared(rule: Handler): Handler {
  return (state, command, outcome) => {
    const isShared = state.shards.isSharded && state.featureLevel >= FEATURE_LEVEL_SYNC;
    if (isShared) runRecorded(rule, state, command, outcome);
    else rule(state, command, outcome);
  };
}
