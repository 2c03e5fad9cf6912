/** The interface that every load implements, and the table of lock names that loads use. */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../src/limits.js';
import { hashSlotOf } from '../../src/schema/shards/hash-slot.js';
import type { CpuTime } from '../meters/gauges.js';
import type { Meter } from '../meters/meter.js';

export const NAMES_DEFAULT = 100_000;
export const LEASE_TTL_MS = 30_000;
export const REQUEST_DEADLINE_MS = REQUEST_DEADLINE_DEFAULT_MS;
/** Sessions outlast the run that opened them by this. */
const SESSION_MARGIN_MS = 600_000;
const MS_PER_S = 1_000;

export interface Load {
  readonly meter: Meter;
  /** Bytes that its connections have sent and received. */
  readonly bytes: number;
  /** CPU time so far of a load that runs in a process of its own. */
  cpu?(): CpuTime;
  /** Connects, opens sessions, and whatever has to be there before the load begins. */
  open(): Promise<void>;
  start(): void;
  /** Of an open loop: empties its queue, and resolves with the operations dropped so far. */
  dropBacklog?(): Promise<number>;
  /** Sends nothing new; resolves when everything sent was answered or is missing. */
  stop(): Promise<void>;
  /** Ends its sessions and closes its connections. */
  close(): Promise<void>;
}

export function sessionTtlMs(durationS: number): number {
  return durationS * MS_PER_S + SESSION_MARGIN_MS;
}

/** `load/0`, `load/1`, …, without the names whose hash slot is below `firstSlot`. */
export function makeNames(count: number, stem = 'load', firstSlot = 0): Uint8Array[] {
  const names: Uint8Array[] = [];
  for (let i = 0; names.length < count; i += 1) {
    const name = Buffer.from(`${stem}/${i}`);
    if (hashSlotOf(name) >= firstSlot) names.push(name);
  }
  return names;
}

/** Cycles through all names, so a name repeats only after all the others. */
export class RoundRobin {
  private next = 0;

  constructor(readonly names: readonly Uint8Array[]) {}

  take(): Uint8Array {
    const name = this.names[this.next] as Uint8Array;
    this.next = this.next + 1 === this.names.length ? 0 : this.next + 1;
    return name;
  }
}
