/**
 * Writes log lines to standard output at once, so that the last line before a crash is not lost.
 *
 * Unlike `pino.destination`, it never waits for a reader, because a full pipe must not stall Raft.
 * Lines that a slow reader has not taken are kept up to a bound. Further ones are dropped, as are
 * those that a full disk or a closed pipe refuses, and the next line says how many were.
 */
import { constants, fstatSync, openSync, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { MIB } from '../collections/units.js';

const BACKLOG_BYTES_MAX = MIB;
const RETRY_MS = 20;
/** At its exit, a process retries this often for a reader that is merely slow. */
const RETRIES_AT_EXIT = 50;
const NEVER_SIGNALLED = new Int32Array(new SharedArrayBuffer(4));

/** Writes from `offset` on and returns the number of bytes written, as writeSync does. */
export type WriteBytes = (bytes: Uint8Array, offset: number) => number;

/** A descriptor for standard output, whose writes fail with EAGAIN instead of blocking. */
function openOutput(): number {
  try {
    // A descriptor of its own keeps its mode, whatever other writers to the pipe do with theirs.
    if (isatty(1) || fstatSync(1).isFIFO()) {
      return openSync(
        '/proc/self/fd/1',
        constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY,
      );
    }
  } catch {
    // There is no /proc, or the pipe belongs to another user.
  }
  // Creating this stream makes a pipe or a socket non-blocking.
  return process.stdout.fd;
}

export function openLogOutput(): LogOutput {
  const fd = openOutput();
  const output = new LogOutput((bytes, offset) => writeSync(fd, bytes, offset));
  process.once('exit', () => {
    for (let left = RETRIES_AT_EXIT; left > 0 && !output.flush(); left -= 1) {
      Atomics.wait(NEVER_SIGNALLED, 0, 0, RETRY_MS);
    }
  });
  return output;
}

export class LogOutput {
  private readonly backlog: Buffer[] = [];
  private backlogBytes = 0;
  /** What has been written of the first line of the backlog. */
  private offset = 0;
  private dropped = 0;
  /** The notice in the backlog, and the lines that it reports. */
  private notice: { readonly bytes: Buffer; readonly lines: number } | null = null;
  private isLineCut = false;
  private timer: NodeJS.Timeout | null = null;

  constructor(private readonly writeBytes: WriteBytes) {}

  write(line: string): void {
    this.flush();
    if (this.dropped > 0 || this.backlogBytes >= BACKLOG_BYTES_MAX) this.dropped += 1;
    else {
      this.keep(Buffer.from(line));
      this.drain();
    }
  }

  /** Writes what the reader takes now. Returns false if it has yet to take more. */
  flush(): boolean {
    if (this.drain() && this.dropped > 0) {
      this.notice = { bytes: this.droppedLine(), lines: this.dropped };
      this.dropped = 0;
      this.keep(this.notice.bytes);
      this.drain();
    }
    return this.backlog.length === 0;
  }

  private droppedLine(): Buffer {
    const message = 'log lines were dropped because standard output could not be written';
    const fields = { level: 'warn', time: new Date().toISOString(), lines: this.dropped, message };
    return Buffer.from(`${this.isLineCut ? '\n' : ''}${JSON.stringify(fields)}\n`);
  }

  private keep(bytes: Buffer): void {
    this.backlog.push(bytes);
    this.backlogBytes += bytes.length;
  }

  /** Returns true once the backlog is empty. */
  private drain(): boolean {
    for (let bytes = this.backlog[0]; bytes !== undefined; bytes = this.backlog[0]) {
      try {
        this.offset += this.writeBytes(bytes, this.offset);
        this.isLineCut = this.offset < bytes.length;
        if (this.isLineCut) continue;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EAGAIN') {
          this.retryLater();
          return false;
        }
        this.dropped += bytes === this.notice?.bytes ? this.notice.lines : 1;
      }
      this.backlog.shift();
      this.backlogBytes -= bytes.length;
      this.offset = 0;
    }
    return true;
  }

  private retryLater(): void {
    this.timer ??= setTimeout(() => {
      this.timer = null;
      this.flush();
    }, RETRY_MS).unref();
  }
}
