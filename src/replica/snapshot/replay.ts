/**
 * Decodes committed entries and applies them to a lock machine, without replying to callers.
 * Admission has validated every operation, so a decoding failure is a broken invariant.
 */
import { assert } from '../../collections/assert.js';
import { Command, OPERATION_VERSION } from '../../core/locks/command.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import { Outcome } from '../../core/locks/outcome.js';
import { FEATURE_LEVEL_MAX } from '../../schema/commands.js';
import { decodeOperation } from '../../wire/client/operation.js';
import { decodeOrdinary } from '../../wire/client/ordinary-operation.js';
import { EntryReader } from '../../wire/disk/entry.js';

/** Begins the entry at `index`, and positions `reader` before its first operation. */
export function beginEntry(
  machine: LockMachine,
  reader: EntryReader,
  index: number,
  data: Uint8Array,
): void {
  assert(reader.open(data), 'apply: a committed entry is well formed');
  if (reader.featureLevel > machine.featureLevel) {
    assert(reader.featureLevel <= FEATURE_LEVEL_MAX, 'I11: this build knows the feature level');
    machine.raiseLevel(reader.featureLevel);
  }
  machine.beginEntry(
    index,
    reader.stampMs,
    reader.entropy0,
    reader.entropy1,
    reader.entropy2,
    reader.entropy3,
    reader.revisionFloor,
    reader.restartsGrace,
  );
}

/** Decodes the reader's current operation into `command`, principal included. */
export function decodeLogged(
  reader: EntryReader,
  data: Uint8Array,
  command: Command,
  mayBeOrdinary = true,
): void {
  const { start, end } = reader;
  const isOrdinary = mayBeOrdinary && decodeOrdinary(data, start, end, command) === end;
  const fault = isOrdinary ? 0 : decodeOperation(data, start, end, command);
  assert(fault === 0, 'apply: what was admitted decodes alike on every node');
  assert(reader.version <= OPERATION_VERSION, 'I11: this build knows the operation');
  command.principal = reader.principal;
  command.start = start;
  command.end = end;
}

/** Replays entries on the general path, so its digest also checks what a node applied in runs. */
export class Replayer {
  private readonly reader = new EntryReader();
  private readonly command = new Command();
  private readonly outcome = new Outcome();

  constructor(readonly machine: LockMachine) {}

  /**
   * Applies the entry at `index`, the next one; `data` is read during the call only. `afterStep`
   * is called after the expiries with 0, and after each command with its kind.
   */
  apply(index: number, data: Uint8Array, afterStep?: (command: number) => void): void {
    const { machine, reader, command, outcome } = this;
    beginEntry(machine, reader, index, data);
    afterStep?.(0);
    while (reader.next()) {
      decodeLogged(reader, data, command);
      machine.apply(command, outcome);
      afterStep?.(command.kind);
    }
    machine.endEntry();
  }
}
