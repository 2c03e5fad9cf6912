/**
 * The log thread, the only writer of the log's files. After an error it reports to the main thread
 * and writes nothing more, because the disk's contents are unknown after a failed fsync.
 */
import { performance } from 'node:perf_hooks';
import { setImmediate } from 'node:timers/promises';
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { messageOf } from '../../collections/error-message.js';
import { TAIL_SILENCE_MS } from '../limits.js';
import { giveBallastBack } from './ballast.js';
import {
  GroupCommit,
  type GroupEvents,
  type OpenedDirectory,
  type RequestSource,
} from './group-commit.js';
import { LogError } from './log-error.js';
import { type OpeningEvents, openFiles, prepareDirectories } from './opening.js';
import { type LogReply, type LogRequest, RequestReader, type ThreadOptions } from './protocol.js';
import { RingReader } from './request-ring.js';
import { freeBytesOf, SpaceGuard } from './space-guard.js';

/** Memory for the append requests that LMDB lacks; what does not fit is allocated. */
const ARENA_BYTES = 4 << 20;
/** Minimum time between two turns of the thread's event loop. */
const LOOP_ROUND_MS = 1_000;

function post(reply: LogReply, transfer: ArrayBuffer[] = []): void {
  parentPort!.postMessage(reply, transfer);
}

/** A bump allocator that is reset after each LMDB commit. */
class Arena {
  private readonly bytes = new Uint8Array(ARENA_BYTES);
  private used = 0;

  /** `length` bytes, valid until release(). */
  take(length: number): Uint8Array {
    if (this.used + length > this.bytes.length) return new Uint8Array(length);
    this.used += length;
    return this.bytes.subarray(this.used - length, this.used);
  }

  release(): void {
    this.used = 0;
  }
}

/** Reads append requests from the ring, and other requests from the port. */
class RingSource implements RequestSource {
  private readonly arena = new Arena();
  private readonly ring: RingReader;

  constructor(ring: SharedArrayBuffer) {
    this.ring = new RingReader(ring);
  }

  next(): RequestReader | LogRequest | null {
    const length = this.ring.peek();
    if (length < 0) return null;
    if (length === 0) return this.takeRequest();
    const bytes = this.arena.take(length);
    this.ring.take(bytes);
    return new RequestReader(bytes);
  }

  release(): void {
    this.arena.release();
  }

  /** Blocks until a request arrives. False if none has within `timeoutMs`. */
  wait(timeoutMs?: number): boolean {
    return this.ring.wait(timeoutMs);
  }

  private takeRequest(): LogRequest {
    this.ring.takePortFrame();
    const received = receiveMessageOnPort(parentPort!) as { message: LogRequest } | undefined;
    // The main thread posts before it writes the frame, so the message is there.
    if (received === undefined) throw new Error('a request is missing on the port');
    return received.message;
  }
}

/** Reports results to the main thread. */
class PortEvents implements GroupEvents, OpeningEvents {
  private readonly space: SpaceGuard;

  constructor(directory: string) {
    this.space = new SpaceGuard(directory, freeBytesOf, giveBallastBack);
    this.space.expect(0);
  }

  beforeWrite(bytes: number): void {
    this.space.expect(bytes);
  }

  onNote(text: string): void {
    post({ kind: 'note', text });
  }

  onProgress(index: number): void {
    post({ kind: 'progress', index });
  }

  onCommitting(isUnderWay: boolean): void {
    post({ kind: 'committing', isUnderWay });
  }

  onDurable(appendId: number): void {
    post(appendId);
  }

  onRead(readId: number, records: OpenedDirectory['tail']): void {
    post({ kind: 'read', readId, records }, [records.bytes]);
  }

  onDone(callId: number, firstIndex: number): void {
    post({ kind: 'done', callId, firstIndex });
  }
}

/** Opens the data directory and reports its contents to the main thread. */
function open(options: ThreadOptions, source: RequestSource): GroupCommit {
  prepareDirectories(options.directory);
  // Created before LMDB writes, because on a full disk it must release the ballast first.
  const events = new PortEvents(options.directory);
  const { state, log, found } = openFiles(options, events);
  post({ kind: 'opened', ...found }, [found.tail.bytes]);
  return new GroupCommit(source, events, state, log);
}

/**
 * The thread blocks between requests. However, lmdb starts a timer at each read, which retains the
 * environment until it fires, so the event loop must run now and then.
 */
async function serve(group: GroupCommit, source: RingSource): Promise<void> {
  let roundAtMs = performance.now();
  while (group.run()) {
    if (performance.now() - roundAtMs >= LOOP_ROUND_MS) {
      await setImmediate();
      roundAtMs = performance.now();
    }
    if (source.wait(group.isTailAhead ? TAIL_SILENCE_MS : undefined)) continue;
    post({ kind: 'committing', isUnderWay: true });
    group.commit();
    post({ kind: 'committing', isUnderWay: false });
  }
}

async function main(): Promise<void> {
  const options = workerData as ThreadOptions;
  const source = new RingSource(options.ring);
  let group: GroupCommit;
  try {
    group = open(options, source);
  } catch (error) {
    const code = error instanceof LogError ? error.code : '';
    post({ kind: 'refused', code, text: messageOf(error) });
    return;
  }
  try {
    await serve(group, source);
  } catch (error) {
    post({ kind: 'failed', text: messageOf(error) });
  }
}

await main();
