/** Checks that this build makes of an old log what its own release made of it (I11). */
import assert from 'node:assert/strict';
import { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { CLOCK_SKEW_SECONDS } from '../../../src/core/locks/revision-floors.js';
import { MachineRestorer } from '../../../src/core/locks/snapshot/restorer.js';
import { Replayer } from '../../../src/replica/snapshot/replay.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import {
  ENTROPY_BYTES,
  ENTRY_FORMAT,
  ENTRY_FORMAT_TIMED,
  ENTRY_HEADER_BYTES,
  EntryReader,
  EntryWriter,
  wallTimeOf,
} from '../../../src/wire/disk/entry.js';
import type { OldLog, StoredSnapshot } from './records.js';
import {
  firstMachine,
  keyOf,
  openSnapshot,
  RESTORED_ID_BYTE,
  snapshotOf,
  tracer,
} from './trace.js';

export const CURRENT_BUILD = { LockMachine, MachineRestorer, Replayer };
const STEPS_BETWEEN_PAUSES = 16;

/** Makes the machine interrupt long work, as it does in a node. */
function withPauses(machine: LockMachine): LockMachine {
  const [apply, endEntry] = [machine.apply.bind(machine), machine.endEntry.bind(machine)];
  const resume = (): void => {
    do machine.allowSteps(STEPS_BETWEEN_PAUSES);
    while (!machine.resume());
  };
  machine.apply = (command, outcome) => {
    do resume();
    while (!apply(command, outcome));
    return true;
  };
  machine.endEntry = () => {
    resume();
    endEntry();
  };
  return machine;
}

/** The digest of the first levels leaves fields out, so this takes that of the highest level. */
function contentOf(snapshot: StoredSnapshot, idByte: number) {
  const machine = openSnapshot(CURRENT_BUILD, snapshot, idByte);
  const digest = machine.digest();
  if (machine.featureLevel < FEATURE_LEVEL_MAX) machine.raiseLevel(FEATURE_LEVEL_MAX);
  return { digest, wholeDigest: machine.digest(), bytes: snapshot.chunks.join('').length / 2 };
}

/** The order of rows is each build's own, so snapshots are compared by their size and content. */
function checkState(machine: LockMachine, stored: StoredSnapshot, idByte: number): void {
  assert.equal(machine.digest(), stored.digest);
  const expected = contentOf(stored, idByte);
  assert.equal(expected.digest, stored.digest);
  assert.deepEqual(contentOf(snapshotOf(machine, stored.entryCount), idByte), expected);
}

function checkEntries(log: OldLog, machine: LockMachine, first: number): void {
  const apply = tracer(CURRENT_BUILD, machine);
  for (let at = first; at < log.entries.length; at += 1) {
    assert.deepEqual({ at, ...apply(log.entries[at]!) }, { at, ...log.steps[at] });
    const stored = log.snapshots.find(({ entryCount }) => entryCount === at + 1);
    if (stored !== undefined) checkState(machine, stored, log.idByte);
  }
}

/** A restore writes an entry at the level of its backup, and so in the format of that level. */
function checkEntryFormat(hex: string): void {
  const [data, reader, writer] = [Buffer.from(hex, 'hex'), new EntryReader(), new EntryWriter()];
  assert.ok(reader.open(data));
  while (reader.next()) {
    writer.addOperation(reader.principal, reader.version, data, reader.start, reader.end);
  }
  const entropy = data.subarray(ENTRY_HEADER_BYTES - ENTROPY_BYTES, ENTRY_HEADER_BYTES);
  const written = writer.close(reader.stampMs, reader.featureLevel, entropy, wallTimeOf(data) || 1);
  assert.equal(Buffer.from(written).toString('hex'), hex);
  if (data[0] !== ENTRY_FORMAT) return;
  const timed = Buffer.from(`0${ENTRY_FORMAT_TIMED}${hex.slice(2)}0000000000000001`, 'hex');
  assert.ok(!reader.open(timed), 'no entry of this level ends with a wall time');
}

/**
 * Replays the log from its start, and with pauses from each of its snapshots. Then restores a
 * cluster from the last one. Throws at the first difference.
 */
export function checkOldLog(log: OldLog): void {
  checkEntries(log, firstMachine(CURRENT_BUILD, log), 0);
  for (const stored of log.snapshots) {
    checkEntries(
      log,
      withPauses(openSnapshot(CURRENT_BUILD, stored, log.idByte)),
      stored.entryCount,
    );
  }
  if (log.writtenBy !== null) checkEntryFormat(log.entries.at(-1)!);
  for (const { inputs, snapshot } of log.restores) {
    const backup = openSnapshot(CURRENT_BUILD, log.snapshots.at(-1)!, log.idByte);
    // The releases that made these records left no room for the skew of clocks.
    const unixSeconds = inputs.unixSeconds - 1 - CLOCK_SKEW_SECONDS;
    checkState(
      backup.restored({ ...inputs, unixSeconds }, keyOf(RESTORED_ID_BYTE)),
      snapshot,
      RESTORED_ID_BYTE,
    );
  }
}
