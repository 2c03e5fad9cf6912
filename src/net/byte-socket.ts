/** What the ports use of a socket, so that a socket on an I/O thread can stand in for Node's. */
import type { EventEmitter } from 'node:events';

/** The members and the events `data`, `drain`, `end`, `finish` and `close` are net.Socket's. */
export interface ByteSocket extends EventEmitter {
  readonly remoteAddress?: string | undefined;
  readonly destroyed: boolean;
  readonly writable: boolean;
  /** Bytes that were written, and that the kernel has not taken yet. */
  readonly writableLength: number;
  /** True if `write` copies its bytes. Otherwise it borrows them until the kernel has them. */
  readonly copiesWrites?: boolean;
  /**
   * If the socket has this member, its only `data` listener may set it. Input then arrives here
   * where that saves an allocation. The first `length` bytes are valid until the call returns.
   */
  onBorrowedData?: ((bytes: Uint8Array, length: number) => void) | null;
  /** Puts input back. A socket of an I/O thread cannot; the thread's ring bounds its input. */
  unshift?(chunk: Uint8Array): void;
  /** Takes the input that was put back, even from a destroyed socket. */
  read?(): Uint8Array | null;
  write(data: Uint8Array | string): boolean;
  end(): unknown;
  pause(): unknown;
  resume(): unknown;
  destroy(): unknown;
}
