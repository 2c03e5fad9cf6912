/**
 * Builds a lock machine from snapshot rows, a bounded number at a time, and validates each row.
 * Indexes, heaps, lists, counts and the digest are rebuilt, so slots differ from the writer's. The
 * caller has verified the chunks' checksums.
 */

import { byteText } from '../../../collections/byte-text.js';
import { RowReader } from '../../../collections/row-bytes.js';
import { FEATURE_LEVEL_MAX } from '../../../schema/commands.js';
import {
  areSettingsValid,
  defaultSettings,
  type SettingName,
  settingNameOf,
} from '../../../schema/settings.js';
import { FEATURE_LEVEL_SYNC } from '../../../schema/shards/layout.js';
import { RECORD_BYTES_MAX } from '../access/records.js';
import { enterLevel } from '../feature-levels.js';
import { LockMachine } from '../lock-machine.js';
import { MachineState } from '../machine-state.js';
import { DigestMode } from '../tables/digest-column.js';
import { SessionState } from '../tables/session-table.js';
import { ClaimReader, readBytes } from './claim-reader.js';
import { readResult } from './result-rows.js';
import { ROW_ORDER, RowKind, WITH_OPTIONS } from './rows.js';
import { ShardReader } from './shard-rows.js';

const SETTINGS_MAX = 1_000;
const WITH_OPTIONS_KINDS: readonly number[] = [RowKind.Lease, RowKind.Delay, RowKind.Wait];
const NO_CHUNK = new RowReader(new Uint8Array(0));

/** What a machine without the order of its names can still tell. */
export type CheckedMachine = Pick<LockMachine, 'now' | 'revision' | 'digest'>;

export interface RowCheck extends Pick<MachineRestorer, 'fault' | 'add' | 'step'> {
  finish(): CheckedMachine | null;
}

export class MachineRestorer {
  private state: MachineState | null = null;
  private input = NO_CHUNK;
  private readonly claims = new ClaimReader();
  private readonly access = new AccessReader();
  private readonly shards = new ShardReader();
  private rows = 0;
  private lastKind = 0;
  private isEnded = false;
  private wrong = '';
  private isCheck = false;

  /** All as for MachineState; the key must be that of the cluster, or the digest differs. */
  constructor(
    private readonly digestKey: Uint32Array,
    private readonly hashSeeds: Uint32Array,
    private readonly digestMode: DigestMode = DigestMode.Incremental,
  ) {}

  /** Validates rows as any restorer does, but builds no order of names, which no check reads. */
  static forCheck(digestKey: Uint32Array): RowCheck {
    const restorer = new MachineRestorer(digestKey, new Uint32Array(2), DigestMode.OnDemand);
    restorer.isCheck = true;
    return restorer;
  }

  /** Describes the invalid row; '' if there is none. After a fault, call no other method. */
  get fault(): string {
    return this.wrong;
  }

  /** Takes the next chunk, when the one before is read to its end; `step` reads it. */
  add(chunk: Uint8Array): void {
    if (!this.input.isAtEnd) this.refuse('a chunk came before the last was read');
    this.input = new RowReader(chunk);
  }

  /**
   * Reads at most `rowsMax` rows of the chunk. True when the chunk is read to its end, or a fault
   * was found.
   */
  step(rowsMax: number): boolean {
    for (let row = 0; row < rowsMax && this.wrong === '' && !this.input.isAtEnd; row += 1) {
      this.readRow();
    }
    if (this.wrong === '' && this.state !== null) flushDigests(this.state);
    return this.wrong !== '' || this.input.isAtEnd;
  }

  /** The machine once every chunk is read, or null with `fault` set. */
  finish(): LockMachine | null {
    if (this.wrong === '' && !this.isEnded) this.refuse('the rows end before their last one');
    if (this.wrong !== '' || this.state === null) return null;
    const { settings, locks } = this.state;
    if (this.claims.locksInUse + locks.idleCount !== locks.count) {
      this.refuse('a lock that is neither held nor idle');
      return null;
    }
    return new LockMachine(settings, this.digestKey, this.hashSeeds, this.state);
  }

  private refuse(reason: string): void {
    if (this.wrong === '') this.wrong = reason;
  }

  private readRow(): void {
    const { input } = this;
    const first = input.u8();
    const hasOptions = first === WITH_OPTIONS;
    const areOptionsValid =
      !hasOptions || this.claims.readOptions(input, this.state?.featureLevel ?? 0);
    const kind = hasOptions ? input.u8() : first;
    if (!areOptionsValid || (hasOptions && !WITH_OPTIONS_KINDS.includes(kind))) {
      this.refuse('options that are invalid, or of no lease or wait');
    } else if (this.isEnded) this.refuse('rows come after the last one');
    else if (isBefore(kind, this.lastKind))
      this.refuse(`a row of kind ${kind} after ${this.lastKind}`);
    else if (kind === RowKind.Head) this.readHead();
    else if (this.state === null) this.refuse('the first row is no head');
    else this.readRecord(kind, this.state);
    if (input.isBroken) this.refuse(`a row of kind ${kind} does not end`);
    this.lastKind = kind;
    this.rows += 1;
  }

  private readRecord(kind: number, state: MachineState): void {
    switch (kind) {
      case RowKind.Grace:
        if (!readGrace(state, this.input)) this.refuse('a grace twice, or without an end');
        return;
      case RowKind.Members:
        if (!readMembers(state, this.input)) this.refuse('members twice, or none');
        return;
      case RowKind.Level:
        this.readLevel(state);
        return;
      case RowKind.Session:
        readSession(state, this.input);
        return;
      case RowKind.Lock:
        if (!this.claims.readLock(state, this.input))
          this.refuse('a lock twice, or without a name');
        return;
      case RowKind.Lease:
      case RowKind.Delay:
        if (!this.claims.readLease(state, this.input, kind === RowKind.Delay))
          this.refuse('a lease of a lock that is not free');
        return;
      case RowKind.Wait:
        if (!this.claims.readWait(state, this.input))
          this.refuse('a wait without its lock or session');
        return;
      case RowKind.Result:
        if (!readResult(state, this.input)) this.refuse('a result without its session or wait');
        return;
      case RowKind.Ended:
        readEnded(state, this.input);
        return;
      case RowKind.Disabled:
        if (!readDisabled(state, this.input)) this.refuse('a disabled name that is no name');
        return;
      case RowKind.Access:
        if (!this.access.read(state, this.input))
          this.refuse('an access record twice, or malformed');
        return;
      case RowKind.Shards:
        if (!this.shards.read(state.shards, this.input)) this.refuse('a malformed shard map');
        return;
      case RowKind.End:
        if (!this.shards.finish(state.shards)) this.refuse('an incomplete shard map');
        this.isEnded = true;
        if (this.input.number() !== this.rows) this.refuse(`rows: ${this.rows}, not as many`);
        return;
      default:
        this.refuse(`a row of kind ${kind}, which this build does not know`);
    }
  }

  private readLevel(state: MachineState): void {
    const level = this.input.number();
    if (level > FEATURE_LEVEL_MAX) {
      this.refuse(`is of feature level ${level}; this build knows up to ${FEATURE_LEVEL_MAX}`);
    } else if (level <= state.featureLevel) this.refuse('a feature level twice, or the first');
    else enterLevel(state, level);
  }

  private readHead(): void {
    const { input } = this;
    if (this.state !== null) this.refuse('a second head');
    const appliedIndex = input.number();
    const now = input.number();
    const revision = input.number();
    const idleFloor = input.number();
    const sessionNumber = input.number();
    const lastOrdinal = input.number();
    const settings = defaultSettings();
    const missing = new Set(Object.keys(settings));
    const count = input.u32();
    for (let i = 0; i < count && i < SETTINGS_MAX; i += 1) {
      const name: SettingName | undefined = settingNameOf(input.u32());
      const value = input.number();
      if (name === undefined) this.refuse('a setting that this build does not know');
      else settings[name] = value;
      missing.delete(name ?? '');
    }
    if (missing.size > 0) this.refuse(`the setting ${[...missing][0]} is missing`);
    else if (!areSettingsValid(settings)) this.refuse('settings out of their range');
    if (this.wrong !== '') return;
    const state = new MachineState(settings, this.digestKey, this.hashSeeds, this.digestMode);
    state.locks.isOrdered = !this.isCheck;
    state.appliedIndex = appliedIndex;
    state.now = now;
    state.revision = revision;
    state.idleFloor = idleFloor;
    state.sessionNumber = sessionNumber;
    state.results.lastOrdinal = lastOrdinal;
    this.state = state;
  }
}

/** True when rows of `kind` come before those of `other`. */
function isBefore(kind: number, other: number): boolean {
  const order = ROW_ORDER.indexOf(kind);
  return order >= 0 && order < ROW_ORDER.indexOf(other);
}

/** Hashes the new records now, to avoid a long pause at the end. */
function flushDigests(state: MachineState): void {
  for (const { digest } of state.tables) digest.flushUpTo(Number.POSITIVE_INFINITY);
  state.ended.flushUpTo(Number.POSITIVE_INFINITY);
}

function readGrace(state: MachineState, input: RowReader): boolean {
  const grantsFrom = input.number();
  if (state.grantsFrom !== 0 || grantsFrom <= 0) return false;
  state.grantsFrom = grantsFrom;
  return true;
}

function readMembers(state: MachineState, input: RowReader): boolean {
  const index = input.number();
  const record = input.block();
  if (state.members !== null || record.length === 0) return false;
  state.members = { index, record };
  return index > 0 && index <= state.appliedIndex;
}

function readSession(state: MachineState, input: RowReader): void {
  const { sessions } = state;
  // A fresh table gives out slots in order: the row's position is its slot.
  const slot = sessions.create(input.u32(), input.u32(), input.u32(), input.u32());
  sessions.secret0[slot] = input.u32();
  sessions.secret1[slot] = input.u32();
  sessions.secret2[slot] = input.u32();
  sessions.secret3[slot] = input.u32();
  const number = input.number();
  sessions.number[slot] = number;
  const principal = input.u32();
  sessions.principal[slot] = principal;
  sessions.state[slot] = input.u8();
  sessions.ttlMs[slot] = input.number();
  sessions.renewedAt[slot] = input.number();
  const deadline = input.number();
  sessions.deadline[slot] = deadline;
  sessions.endedAt[slot] = input.number();
  sessions.floor[slot] = input.number();
  sessions.cumulativeAck[slot] = input.number();
  const retention = input.number();
  sessions.metadata[slot] = readBytes(state, input);
  if (state.featureLevel >= FEATURE_LEVEL_SYNC) sessions.parts[slot] = readBytes(state, input);
  if (sessions.state[slot] === SessionState.Live) {
    sessions.deadlines.push(slot, Math.max(0, deadline));
    state.countsOf(principal).sessions += 1;
  } else {
    sessions.retentions.push(slot, Math.max(0, retention));
  }
}

function readEnded(state: MachineState, input: RowReader): void {
  const id0 = input.u32();
  const id1 = input.u32();
  const id2 = input.u32();
  const id3 = input.u32();
  const principal = input.u32();
  const cause = input.u8();
  state.ended.add(id0, id1, id2, id3, principal, cause, input.number());
}

function readDisabled(state: MachineState, input: RowReader): boolean {
  const isPrefix = input.u8() === 1;
  const revision = input.number();
  const since = input.number();
  const principal = input.u32();
  const name = readBytes(state, input);
  const actor = readBytes(state, input);
  const reason = readBytes(state, input);
  if (name === 0) return false;
  state.disabled.add({ name, isPrefix, revision, since, principal, actor, reason });
  return true;
}

class AccessReader {
  /** The first parts of a long record. */
  private start = '';

  read(state: MachineState, input: RowReader): boolean {
    const [key, part] = [input.block(), input.block()];
    if (Math.max(key.length, part.length) > RECORD_BYTES_MAX) return false;
    const text = this.start + byteText(part, 0, part.length);
    this.start = key.length === 0 ? text : '';
    if (key.length === 0) return part.length === RECORD_BYTES_MAX;
    return state.access.load(byteText(key, 0, key.length), text);
  }
}
