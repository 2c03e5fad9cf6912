/**
 * The interface of a lock service in the comparison, and management of its processes and scratch
 * directory.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Meter } from '../meters/meter.js';

export interface OwnLoader {
  /** Operations a second that its own public loader reaches here; null when there is none. */
  readonly perSecond: number | null;
  /** What was run, or why nothing was. */
  readonly note: string;
}

export interface Peer {
  readonly name: string;
  /** What an acknowledged operation is worth. */
  readonly durability: string;
  readonly settings: string;
  /** `host:port` of each member, once they are started. */
  readonly endpoints: readonly string[];
  /** Its version, null when it is not installed here. */
  version(): string | null;
  /** Starts the members and connects. `drive` needs the default, which is five. */
  start(count?: number): Promise<void>;
  /** Acquires and releases until `stopDriving`. With `isPut`, etcd does plain puts instead. */
  drive(inflight: number, meter: Meter, isPut?: boolean): void;
  /** Resolves when nothing is out. */
  stopDriving(): Promise<void>;
  /** Runs its own public loader for about so long, against the members that run. */
  runOwnLoader(seconds: number): Promise<OwnLoader>;
  stop(): Promise<void>;
}

/** The first line that a program prints of its version, null when there is no such program. */
export function firstLine(program: string, ...words: string[]): string | null {
  const ran = spawnSync(program, words, { encoding: 'utf8' });
  if (ran.error !== undefined || ran.status !== 0) return null;
  return ran.stdout.trim().split('\n')[0] ?? null;
}

export const MEMBERS = 5;
export const LOOPBACK = '127.0.0.1';

/** The processes of a peer's members. */
export class Members {
  readonly directory = mkdtempSync(path.join(tmpdir(), 'holdfast-peer-'));
  private readonly children: ChildProcess[] = [];

  /** A directory for one member. */
  directoryOf(member: number): string {
    const directory = path.join(this.directory, `member-${member}`);
    mkdirSync(directory, { recursive: true });
    return directory;
  }

  spawn(member: number, program: string, words: readonly string[]): ChildProcess {
    const output = openSync(this.outputFile(member), 'a');
    const child = spawn(program, words, {
      stdio: ['ignore', output, output],
      cwd: this.directoryOf(member),
    });
    closeSync(output);
    child.on('error', () => undefined); // a member that is not there is seen by who connects
    this.children.push(child);
    return child;
  }

  /** The end of what a member said, for an error. */
  tail(member: number): string {
    return readFileSync(this.outputFile(member), 'utf8').slice(-2_000);
  }

  async end(): Promise<void> {
    await Promise.all(this.children.map(endOf));
    rmSync(this.directory, { recursive: true, force: true });
  }

  private outputFile(member: number): string {
    return path.join(this.directory, `output-${member}.log`);
  }
}

/** Kills a process, and resolves when it is gone. */
export function endOf(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) {
    return Promise.resolve();
  }
  const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
  child.kill('SIGKILL');
  return gone;
}
