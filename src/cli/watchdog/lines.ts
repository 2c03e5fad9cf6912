/**
 * Messages between the CLI and its watchdog, as one JSON object per line. Both ends are the same
 * build, so there is no version. An incomplete last line is dropped.
 */
import type { SafeDeadline } from './deadline.js';
import type { JobScope, ProcessId } from './job-processes.js';

/** The watchdog's only argument, as JSON. Descriptors are numbered as the watchdog has them. */
export interface WatchdogSetup {
  readonly instructionsFd: number;
  readonly reportsFd: number;
  /** The job's standard input, output and error. Node would change their modes at 0 to 2. */
  readonly standardFds: readonly [number, number, number];
  /** The job gets these under the same numbers. */
  readonly inheritedFds: readonly number[];
  /** Session and process group of the CLI; 0 without /proc. */
  readonly callerSession: number;
  readonly callerGroup: number;
  /** See JobScope. */
  readonly marker: string | null;
  readonly ignoresHangUp: boolean;
}

export function scopeOf(setup: WatchdogSetup, watchdog: number): JobScope {
  const { marker, callerSession, callerGroup } = setup;
  if (marker === null) return { watchdog, marker, session: watchdog, group: watchdog };
  return { watchdog, marker, session: callerSession, group: callerGroup };
}

/** The arguments of `spawn`. */
export interface JobCommand {
  readonly file: string;
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
}

/** From the watchdog to its backstop. `command` is null once the command has exited. */
export interface BackstopInstruction {
  readonly deadline: SafeDeadline;
  readonly command: ProcessId | null;
  /** True while the watchdog may still start the command. */
  readonly isStarting: boolean;
}

/** From the CLI. Instructions are carried out in the order in which they were sent. */
export type Instruction =
  | { readonly kind: 'start'; readonly job: JobCommand; readonly deadline: SafeDeadline }
  | { readonly kind: 'deadline'; readonly deadline: SafeDeadline }
  | { readonly kind: 'signal'; readonly signal: NodeJS.Signals }
  | { readonly kind: 'lost' };

/** Why the watchdog ends the command. */
export type EndReason = 'lost' | 'deadline' | 'caller gone';

/** From the watchdog. */
export type Report =
  | { readonly kind: 'started'; readonly command: ProcessId | null }
  /** Not started: too close to the deadline, or a signal came first. */
  | { readonly kind: 'refused'; readonly reason: string }
  /** The operating system could not start the command, for example with ENOENT. */
  | { readonly kind: 'failed'; readonly code: string; readonly message: string }
  /** Processes that the command has left behind get SIGTERM. */
  | { readonly kind: 'cut short' }
  | { readonly kind: 'terminating'; readonly reason: EndReason }
  | {
      readonly kind: 'ended';
      readonly status: number | null;
      readonly signal: NodeJS.Signals | null;
    };

export function encodeLine(message: Instruction | Report | BackstopInstruction): string {
  return `${JSON.stringify(message)}\n`;
}

/** Splits a text stream into lines, buffering an incomplete last line. */
export class LineSplitter {
  private rest = '';

  /** Calls `onLine` with each complete line, without its newline. */
  push(text: string, onLine: (line: string) => void): void {
    const parts = (this.rest + text).split('\n');
    this.rest = parts.pop() ?? '';
    for (const part of parts) onLine(part);
  }
}
