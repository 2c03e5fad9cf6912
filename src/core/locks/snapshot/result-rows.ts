/** The snapshot row of a stored result. Its fields are on disk and must never change. */
import type { RowReader, RowWriter } from '../../../collections/row-bytes.js';
import { REQUEST_ID_BYTES_MAX } from '../../../limits.js';
import { HASH_SLOTS } from '../../../schema/shards/hash-slot.js';
import { FEATURE_LEVEL_SYNC } from '../../../schema/shards/layout.js';
import type { MachineState } from '../machine-state.js';
import { Field, ResultState, type StoredResult, Word } from '../tables/stored-result.js';
import { NONE } from '../tables/table.js';
import { isPosition, readBytes } from './claim-reader.js';
import { NO_ROW, RowKind, writeBytes } from './rows.js';

const ANSWER_BYTES = [Field.Code, Field.Kind, Field.Cause];
const ANSWER_NUMBERS = [
  Field.Token,
  Field.Revision,
  Field.Deadline,
  Field.TtlMs,
  Field.HolderSince,
];

function hasHashSlot(state: MachineState, { numbers }: StoredResult): boolean {
  return state.featureLevel >= FEATURE_LEVEL_SYNC && numbers[Field.NotAfter]! >= 0;
}

/** The ticket of a pending result's wait, or -1. */
function placeOf(record: StoredResult): number {
  return record.state === ResultState.Pending ? record.numbers[Field.Revision]! : -1;
}

/** `sessionRow` is the position of its session, or NO_ROW for a free-form id. */
export function writeResult(
  state: MachineState,
  record: StoredResult,
  sessionRow: number,
  out: RowWriter,
): void {
  const { numbers, words } = record;
  out.u8(RowKind.Result);
  out.u8(record.state);
  out.u32(numbers[Field.Principal]!);
  out.u32(sessionRow);
  out.number(numbers[Field.Sequence]!);
  if (record.isFree) out.string(record.id, 0, record.idBytes);
  else out.absent();
  out.number(numbers[Field.Ordinal]!);
  out.u32(words[Word.Parameters]!);
  out.u32(words[Word.Parameters + 1]!);
  out.u8(numbers[Field.AnyParameters]!);
  out.number(numbers[Field.NotAfter]!);
  if (hasHashSlot(state, record)) out.number(numbers[Field.HashSlot]!);
  out.number(numbers[Field.Retention]!);
  out.number(placeOf(record));
  if (record.state === ResultState.Acknowledged) return;
  for (const field of ANSWER_BYTES) out.u8(numbers[field]!);
  out.number(numbers[Field.EntryTime]!);
  for (let at = 0; at < Word.Parameters; at += 1) out.u32(words[at]!);
  for (const field of ANSWER_NUMBERS) out.number(numbers[field]!);
  out.u32(numbers[Field.HolderPrincipal]!);
  writeBytes(state, numbers[Field.Blob]!, out);
}

/** Returns false if the row contradicts itself, or its session or wait is missing. */
export function readResult(state: MachineState, input: RowReader): boolean {
  const resultState = input.u8();
  const principal = input.u32();
  const sessionRow = input.u32();
  const sequence = input.number();
  input.string();
  const { bytes, stringOffset, stringBytes } = input;
  const isFree = stringOffset >= 0;
  if (isFree !== (sessionRow === NO_ROW) || stringBytes > REQUEST_ID_BYTES_MAX) return false;
  if (!isPosition(sessionRow, state.sessions.count)) return false;
  const record = state.freeResults.draft.begin(principal, bytes, stringOffset, stringBytes);
  const { numbers, words } = record;
  numbers[Field.State] = resultState;
  numbers[Field.Sequence] = sequence;
  numbers[Field.Ordinal] = input.number();
  words[Word.Parameters] = input.u32();
  words[Word.Parameters + 1] = input.u32();
  numbers[Field.AnyParameters] = input.u8();
  numbers[Field.NotAfter] = input.number();
  if (hasHashSlot(state, record)) numbers[Field.HashSlot] = input.number();
  numbers[Field.Retention] = input.number();
  const place = input.number();
  if (resultState !== ResultState.Acknowledged) readAnswer(state, record, input);
  const isRetained = isFree && resultState !== ResultState.Pending;
  if (isRetained !== numbers[Field.Retention]! >= 0 || place !== placeOf(record)) return false;
  return numbers[Field.HashSlot]! < HASH_SLOTS && addResult(state, record, sessionRow);
}

function readAnswer(state: MachineState, { numbers, words }: StoredResult, input: RowReader): void {
  for (const field of ANSWER_BYTES) numbers[field] = input.u8();
  numbers[Field.EntryTime] = input.number();
  for (let at = 0; at < Word.Parameters; at += 1) words[at] = input.u32();
  for (const field of ANSWER_NUMBERS) numbers[field] = input.number();
  numbers[Field.HolderPrincipal] = input.u32();
  numbers[Field.Blob] = readBytes(state, input);
}

function addResult(state: MachineState, record: StoredResult, sessionRow: number): boolean {
  const { results, freeResults, waits } = state;
  const isFree = sessionRow === NO_ROW;
  const slot = isFree ? freeResults.create(record) : results.restore(sessionRow, record);
  if (record.state !== ResultState.Pending) return true;
  const wait = waits.findPlace(placeOf(record));
  if (wait === NONE || waits.result[wait] !== NONE || waits.freeResult[wait] !== NONE) return false;
  (isFree ? waits.freeResult : waits.result)[wait] = slot;
  return true;
}
