/** Adds an operation of the cluster itself to the open batch. Nobody awaits its reply. */
import { OPERATION_VERSION, PRINCIPAL_CLUSTER } from '../../core/locks/command.js';
import { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import { type PackValue, writeValue } from '../../wire/msgpack/writer.js';
import type { BatchContext } from '../batches/context.js';

export function addOwnOperation({ writer, open }: BatchContext, operation: PackValue[]): void {
  const out = new OutBuffer();
  writeValue(out, operation);
  writer.addOperation(PRINCIPAL_CLUSTER, OPERATION_VERSION, out.bytes, 0, out.length);
  open.add(null, 0, Number.POSITIVE_INFINITY);
}
