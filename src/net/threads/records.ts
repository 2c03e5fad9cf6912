/** What the main thread and an I/O thread tell each other. Rare records carry JSON. */
import type { MessagePort } from 'node:worker_threads';
import type { DropReason, PortName } from '../port-policy.js';
import type { SocketOrigin } from '../socket-origin.js';

export const NO_BYTES: Uint8Array = new Uint8Array(0);

/** From the main thread. Those for a connection that has closed are ignored. */
export const Order = {
  /** With an OpenOrder. */
  Open: 1,
  Write: 2,
  /** Asks for Report.Drained once the kernel has all bytes. */
  AwaitDrain: 3,
  Pause: 4,
  Resume: 5,
  End: 6,
  Destroy: 7,
  /** Ends the thread. */
  Stop: 8,
  /** Does nothing. If it stays in the ring, the thread has stalled. */
  Probe: 9,
} as const;

/** From an I/O thread. */
export const Report = {
  /** On a node with a certificate, a connection's first report is one of these two. */
  PlainText: 1,
  /** With a SecureReport. */
  Secure: 2,
  Data: 3,
  Drained: 4,
  /** The caller has closed its side. */
  Ended: 5,
  /** Order.End is carried out. */
  Finished: 6,
  /** The last report of a connection. Only now may its slot be used again. */
  Closed: 7,
  /** With a RefusedReport, and for no slot. */
  Refused: 8,
} as const;

export type OpenOrder = readonly [descriptor: number, port: PortName, allowHalfOpen: boolean];
export type SecureReport = readonly [origin: SocketOrigin];
export type RefusedReport = readonly [PortName, DropReason, address: string, detail?: string];

/** The `workerData` of an I/O thread. */
export interface ThreadSetup {
  readonly orders: SharedArrayBuffer;
  readonly reports: SharedArrayBuffer;
  /** By slot, the bytes that the main thread has written and the kernel has not taken. */
  readonly backlogs: Int32Array;
  /** Brings each new certificate before the first connection that needs it. */
  readonly certificates: MessagePort;
}
