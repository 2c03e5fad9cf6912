/** Entries that no leader logs, but that the lock machines of earlier releases can apply. */
import { OPERATION_VERSION, PRINCIPAL_CLUSTER } from '../../../../src/core/locks/command.js';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { EntryWriter, levelIn, stampOf } from '../../../../src/wire/disk/entry.js';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import { writeValue } from '../../../../src/wire/msgpack/writer.js';

export function takeOverOf(): unknown[] {
  const id = new Uint8Array(16).fill(9);
  return operationOf(Commands.SessionTakeOver, { secret: id } as never, {
    request: 'take',
    session: id,
  });
}

export function reportOf(report: object): unknown[] {
  return operationOf(Commands.ShardReport, { syncText: JSON.stringify({ unsafe: [], ...report }) });
}

/** An entry with the level and the time of `last`. Both are in hex. */
export function madeUpEntry(last: string, operation: unknown[]): string {
  const [before, out, writer] = [Buffer.from(last, 'hex'), new OutBuffer(), new EntryWriter()];
  writeValue(out, operation as never);
  writer.addOperation(PRINCIPAL_CLUSTER, OPERATION_VERSION, out.bytes, 0, out.length);
  const entry = writer.close(stampOf(before), levelIn(before), new Uint8Array(16).fill(7));
  return Buffer.from(entry).toString('hex');
}
