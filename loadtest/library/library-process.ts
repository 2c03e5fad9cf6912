/**
 * The process in which one lock library runs a closed loop. It runs nothing else, so its CPU time
 * is the library's, and no library inherits another's garbage or async hooks. Per operation, the
 * loop adds one clock read and one array write.
 */

import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { hashSlotOf } from '../../src/schema/shards/hash-slot.js';
import { type Library, openLibrary } from './libraries.js';
import type { LibraryOptions, Notice, Step } from './messages.js';

const REPORT_EVERY_MS = 50;
const BATCH_LATENCIES_MAX = 16_384;

function tell(notice: Notice): void {
  if (process.connected) process.send?.(notice);
}

/** Latencies that have not been sent yet. */
class Batch {
  private readonly values = new Float32Array(BATCH_LATENCIES_MAX);
  private count = 0;

  constructor(private readonly onFull: () => void) {}

  add(ms: number): void {
    this.values[this.count] = ms;
    this.count += 1;
    if (this.count === BATCH_LATENCIES_MAX) this.onFull();
  }

  take(): Float32Array {
    const taken = this.values.slice(0, this.count);
    this.count = 0;
    return taken;
  }
}

const sockets: Socket[] = [];
subscribe('net.client.socket', (message) => sockets.push((message as { socket: Socket }).socket));

class Callers {
  private readonly acquires = new Batch(() => this.report());
  private readonly releases = new Batch(() => this.report());
  private readonly names: readonly string[];
  private nextName = 0;
  private isRunning = true;
  private running: Promise<void>[] = [];

  constructor(
    private readonly clients: readonly Library[],
    private readonly options: LibraryOptions,
  ) {
    const [start, end] = options.slots;
    this.names = Array.from({ length: options.names }, (_, at) => `load/${at}`).filter((name) => {
      const slot = hashSlotOf(Buffer.from(name));
      return slot >= start && slot < end;
    });
    setInterval(() => this.report(), REPORT_EVERY_MS);
  }

  start(): void {
    this.isRunning = true;
    this.running = Array.from({ length: this.options.inflight }, (_, at) => {
      const client = this.clients[at % this.clients.length] as Library;
      const { withLock } = client;
      const caller =
        withLock === undefined ? this.acquireAndRelease(client) : this.underLock(withLock);
      // A caller ends at its first error, which invalidates the run anyway.
      return caller.catch((error: unknown) => tell({ kind: 'failed', reason: String(error) }));
    });
  }

  async stop(): Promise<void> {
    this.isRunning = false;
    await Promise.all(this.running);
    this.report();
  }

  async close(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.close()));
  }

  private async acquireAndRelease(client: Library): Promise<void> {
    let beganMs = performance.now();
    while (this.isRunning) {
      const held = await client.acquire(this.takeName());
      const heldMs = performance.now();
      this.acquires.add(heldMs - beganMs);
      await held.release();
      beganMs = performance.now();
      this.releases.add(beganMs - heldMs);
    }
  }

  private async underLock(withLock: NonNullable<Library['withLock']>): Promise<void> {
    let beganMs = performance.now();
    let heldMs = 0;
    const work = (): void => {
      heldMs = performance.now();
      this.acquires.add(heldMs - beganMs);
    };
    while (this.isRunning) {
      await withLock(this.takeName(), work);
      beganMs = performance.now();
      this.releases.add(beganMs - heldMs);
    }
  }

  private takeName(): string {
    this.nextName = this.nextName + 1 === this.names.length ? 0 : this.nextName + 1;
    return this.names[this.nextName] as string;
  }

  private report(): void {
    let bytes = 0;
    for (const socket of sockets) bytes += socket.bytesRead + (socket.bytesWritten ?? 0);
    const acquires = this.acquires.take();
    tell({ kind: 'latencies', acquires, releases: this.releases.take(), bytes });
  }
}

let callers: Callers | undefined;

async function carryOut(step: Step): Promise<void> {
  if (step.kind === 'open') {
    const { options } = step;
    const clients: Library[] = [];
    while (clients.length < options.clients) {
      clients.push(await openLibrary(options.library, options.endpoints));
    }
    callers = new Callers(clients, options);
  } else if (step.kind === 'start') callers?.start();
  else if (step.kind === 'stop') await callers?.stop();
  else await callers?.close();
  if (step.kind !== 'start') tell({ kind: 'done' });
}

// A step that fails ends the process with its stack, and the benchmark reports the exit.
process.on('message', (step: Step) => void carryOut(step));
process.on('disconnect', () => process.exit());
