/**
 * Fills a production Command from a model command, with all byte ranges in one array as the decoder
 * leaves them. The caller maps symbolic sessions and leases to 128-bit ids.
 */

import type { Command } from '../../src/core/locks/command.js';
import { CommandKind, commandRow } from '../../src/schema/commands.js';
import { RequestKind, setAbsent } from '../../src/schema/flat-fields.js';
import { allFields } from '../../src/schema/layouts.js';
import type { ModelCommand } from './model-types.js';

/** 128 bits as four big-endian u32. */
export type Id = readonly [number, number, number, number];

const FIELDS = allFields(true);
const encoder = new TextEncoder();

/** Collects the byte fields of one command. */
class Ranges {
  private readonly parts: Uint8Array[] = [];
  /** Bytes collected so far. A few unrelated ones come first, so that offset 0 is never right. */
  private length = 0;

  constructor() {
    this.add('….');
  }

  /** Appends `text` and returns its range; an absent one has offset -1. */
  add(text: string | Uint8Array | undefined): { offset: number; bytes: number } {
    if (text === undefined) return { offset: -1, bytes: 0 };
    const part = typeof text === 'string' ? encoder.encode(text) : text;
    const offset = this.length;
    this.parts.push(part);
    this.length += part.length;
    return { offset, bytes: part.length };
  }

  toBytes(): Uint8Array {
    const all = new Uint8Array(this.length);
    let offset = 0;
    for (const part of this.parts) {
      all.set(part, offset);
      offset += part.length;
    }
    return all;
  }
}

function fillRequest(target: Command, command: ModelCommand, ranges: Ranges): void {
  const { request } = command;
  if (request.kind === 'free') {
    const { offset, bytes } = ranges.add(request.id);
    target.requestKind = RequestKind.Free;
    target.requestOffset = offset;
    target.requestBytes = bytes;
  }
  if (request.kind !== 'sequence') return;
  target.requestKind = RequestKind.Sequence;
  target.sequence = request.sequence;
  target.cumulativeAck = request.mark ?? -1;
  for (const [index, single] of (request.singles ?? []).entries()) {
    target.acknowledged[index] = single;
    target.acknowledgedCount = index + 1;
  }
}

function fillTarget(target: Command, command: ModelCommand, ranges: Ranges): void {
  const aim = command.target;
  if (aim?.kind === 'sequence') {
    target.targetKind = RequestKind.Sequence;
    target.targetSequence = aim.sequence;
  }
  if (aim?.kind !== 'free') return;
  const { offset, bytes } = ranges.add(aim.id);
  target.targetKind = RequestKind.Free;
  target.targetOffset = offset;
  target.targetBytes = bytes;
}

function fillRanges(target: Command, command: ModelCommand, ranges: Ranges): void {
  const name = ranges.add(command.name);
  target.nameOffset = name.offset;
  target.nameBytes = name.bytes;
  // The model keeps an admin command's actor as `owner`, and its reason or guard as `metadata`.
  const isAdmin = commandRow(command.kind)?.isAdmin;
  const owner = ranges.add(command.owner);
  const ownerKey = isAdmin ? 'actor' : 'owner';
  target[`${ownerKey}Offset`] = owner.offset;
  target[`${ownerKey}Bytes`] = owner.bytes;
  const metadata = ranges.add(command.metadata);
  const adminKey = command.kind === CommandKind.ReportRefusal ? 'guard' : 'reason';
  const metadataKey = isAdmin ? adminKey : 'metadata';
  target[`${metadataKey}Offset`] = metadata.offset;
  target[`${metadataKey}Bytes`] = metadata.bytes;
}

function fillByName(target: Command, { access, policy }: ModelCommand, ranges: Ranges): void {
  for (const [key, value] of Object.entries({ ...access, ...policy })) {
    if (typeof value === 'number' || value === true) Reflect.set(target, key, value);
    if (typeof value !== 'string') continue;
    const { offset, bytes } = ranges.add(key === 'tokenHash' ? Buffer.from(value, 'hex') : value);
    Reflect.set(target, `${key}Offset`, offset);
    Reflect.set(target, `${key}Bytes`, bytes);
  }
}

function fillNumbers(target: Command, command: ModelCommand, ranges: Ranges): void {
  target.ttlMs = command.ttlMs ?? -1;
  target.waitMs = command.waitMs ?? -1;
  target.mode = command.mode ?? -1;
  target.permits = command.permits ?? -1;
  target.capacity = command.capacity ?? -1;
  target.expectedRevision = command.expectedRevision ?? -1;
  target.notAfter = command.notAfter ?? -1;
  target.lockDelayMs = command.lockDelayMs ?? -1;
  target.holdMsMax = command.holdMsMax ?? -1;
  target.acceptsHoldMax = command.acceptsHoldMax ?? false;
  target.holdMsMin = command.holdMsMin ?? -1;
  target.askYield = command.askYield ?? false;
  target.unfinished = command.unfinished ?? false;
  target.unused = command.unused ?? false;
  target.metadataOrder = command.metadataOrder ?? -1;
  target.token = command.token ?? -1;
  target.mark = command.mark ?? -1;
  target.refusals = command.refusals ?? -1;
  target.graceMs = command.graceMs ?? -1;
  target.isPrefix = command.isPrefix ?? false;
  const names = command.moreNames?.flatMap((name) => Object.values(ranges.add(name)));
  target.numbers = Float64Array.from(command.numbers ?? names ?? []);
  target.numbersCount = target.numbers.length;
}

const PLAIN_FIELDS: ReadonlyMap<number, readonly string[]> = new Map([
  [CommandKind.Acquire, ['kind', 'principal', 'request', 'session', 'name', 'ttlMs', 'waitMs']],
  [CommandKind.Release, ['kind', 'principal', 'request', 'session', 'lease']],
]);

/** As the decoders would say it, so that the model judges the fast path too. */
function classify(target: Command, command: ModelCommand): void {
  const { kind, request, session } = command;
  const basic = PLAIN_FIELDS.get(kind) ?? [];
  const options = Object.entries(command).flatMap(([name, value]) =>
    value === undefined || basic.includes(name) ? [] : [name],
  );
  target.hasOptions = options.length > 0;
  target.hasTerms = options.some((name) => name !== 'acceptsHoldMax');
  const isInSession = request.kind === 'sequence' && session !== undefined;
  const isBare = request.kind === 'none' && session === undefined;
  target.isOrdinary = !target.hasOptions && (kind === CommandKind.Acquire ? isInSession : isBare);
}

/**
 * Sets every field of `target` from `command`.
 *
 * @param session id that the command's session stands for, null when it names none
 * @param lease id that the command's lease stands for, or the session that it ends, null when it
 *   names neither
 * @param secret of the session that the command takes over, else null
 */
export function fillCommand(
  target: Command,
  command: ModelCommand,
  session: Id | null,
  lease: Id | null,
  secret: Id | null,
): void {
  const ranges = new Ranges();
  target.reset();
  for (const field of FIELDS) setAbsent(target, field);
  target.kind = command.kind;
  target.principal = command.principal;
  fillRequest(target, command, ranges);
  fillTarget(target, command, ranges);
  fillRanges(target, command, ranges);
  fillNumbers(target, command, ranges);
  fillByName(target, command, ranges);
  if (session !== null) {
    target.hasSession = true;
    [target.session0, target.session1, target.session2, target.session3] = session;
  }
  if (lease !== null && command.kind === CommandKind.ExpireSession) {
    target.hasTarget = true;
    [target.target0, target.target1, target.target2, target.target3] = lease;
  } else if (lease !== null) {
    target.hasLease = true;
    [target.lease0, target.lease1, target.lease2, target.lease3] = lease;
  }
  if (secret !== null) {
    target.hasSecret = true;
    [target.secret0, target.secret1, target.secret2, target.secret3] = secret;
  }
  target.bytes = ranges.toBytes();
  classify(target, command);
}
