/** Writes an OutBuffer to a socket without copying it. */

import type { OutBuffer } from '../wire/msgpack/out-buffer.js';
import type { ByteSocket } from './byte-socket.js';

/** Writes the contents of `out` in one write, and empties it. */
export function writeOut(socket: ByteSocket, out: OutBuffer): void {
  if (out.length === 0) return;
  socket.write(out.bytes.subarray(0, out.length));
  // `writableLength` counts the bytes that the kernel has not taken yet. At 0 the buffer can be
  // reused. Otherwise the socket will read from it later, so `out` must start a new one.
  if (socket.copiesWrites === true || socket.writableLength === 0) out.clear();
  else out.take();
}
