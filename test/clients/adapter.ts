/** The suite's end of the adapter protocol, which README.md describes. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { isAlive } from '../cluster/harness/process-state.js';

export type Protocol = 'http' | 'binary';
/** What an adapter may offer beyond the operations that all have. */
export type Feature =
  | 'fork'
  | 'fork_from_c'
  | 'tasks'
  | 'checked_replays'
  | 'namespaces'
  | 'prefix_watches'
  | 'tickets'
  | 'standby'
  | 'lead'
  | 'blocks'
  | 'proclaims'
  | 'warnings'
  | 'callbacks'
  | 'token_function'
  | 'threads'
  | 'full_heap'
  | 'thread_limit'
  | 'batches';

/** The members of all results and stream items. Each operation sets only its own. */
export interface Result {
  readonly protocol: Protocol;
  readonly features?: Feature[];
  readonly pid: number;
  readonly token: number;
  readonly held: boolean;
  readonly remaining_ms: number;
  readonly held_for_ms: number;
  readonly clock_ms: number;
  readonly tokens: number[];
  readonly waiters: number;
  readonly type: string;
  readonly revision: number;
  readonly value: string;
  readonly name: string;
  readonly names: string[];
  readonly relative_names: string[];
  readonly ticket: string;
  readonly message: string;
}

export interface Operation {
  readonly id: number;
  /** What a stream has delivered so far. */
  readonly items: Result[];
  readonly result: Promise<Result>;
  readonly hasEnded: boolean;
}

/** An error that the client reported, as opposed to a failure of the adapter or of a check. */
export class ClientError extends Error {
  constructor(
    readonly code: string,
    message: string,
    readonly field?: string,
  ) {
    super(message);
  }
}

/** For `catch`: turns an error of the client into null, and throws any other. */
export function orNull(error: unknown): null {
  if (error instanceof ClientError) return null;
  throw error;
}

interface Pending {
  readonly items: Result[];
  resolve(result: Result): void;
  reject(error: Error): void;
}

/** An adapter's process, or a child that it has forked. */
interface Peer {
  readonly pid: number;
  readonly input: Writable;
  readonly output: Readable;
  /** Resolves with how the process ended. */
  readonly ended: Promise<string>;
  kill(signal: NodeJS.Signals): void;
}

function spawned([program = '', ...args]: readonly string[], environment: object): Peer {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('HOLDFAST_'));
  const child = spawn(program, args, { env: { ...Object.fromEntries(inherited), ...environment } });
  let errorOutput = '';
  child.stderr.on('data', (text) => {
    errorOutput = (errorOutput + text).slice(-4_000);
  });
  const ended = new Promise<string>((resolve) => {
    child.on('error', (error) => resolve(`did not start: ${error.message}`));
    child.on('close', (status, signal) =>
      resolve(`ended with ${signal ?? status}\n${errorOutput}`),
    );
  });
  const kill = (signal: NodeJS.Signals) => child.kill(signal);
  return { pid: child.pid ?? 0, input: child.stdin, output: child.stdout, ended, kill };
}

function forked(pid: number, socket: Socket): Peer {
  const ended = new Promise<string>((resolve) => socket.on('close', () => resolve('child ended')));
  const kill = (signal: NodeJS.Signals) =>
    socket.closed || !isAlive(pid) || process.kill(pid, signal);
  return { pid, input: socket, output: socket, ended, kill };
}

export class Adapter {
  private readonly peer: Peer;
  private readonly pending = new Map<number, Pending>();
  private lastId = 0;
  private failure: Error | undefined;
  /** In a forked child, the ids of the parent's requests that have succeeded here too. */
  readonly inheritedResults: number[] = [];

  constructor(command: readonly string[] | Peer, environment = {}) {
    this.peer = 'pid' in command ? command : spawned(command, environment);
    this.peer.input.on('error', () => undefined); // `ended` reports the cause
    void this.peer.ended.then((how) => this.fail(how));
    // Node's line reader would also end a line at the U+2028 in a lock's name.
    let rest = '';
    const output = this.peer.output.setEncoding('utf8').on('error', () => undefined);
    output.on('data', (text: string) => {
      const lines = (rest + text).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) {
        try {
          this.receive(line);
        } catch {
          this.fail(`wrote a line that is not a JSON object: ${line}`);
        }
      }
    });
  }

  get pid(): number {
    return this.peer.pid;
  }

  /** Forks the adapter's process, and returns the adapter of the child. */
  async fork(isFromC = false): Promise<Adapter> {
    const socket = path.join(tmpdir(), `holdfast-fork-${randomUUID()}`);
    const server = createServer().listen(socket);
    try {
      const [[connection], { pid }] = await Promise.all([
        once(server, 'connection'),
        this.call('fork', { socket, from_c: isFromC }),
      ]);
      const child = new Adapter(forked(pid, connection));
      child.lastId = this.lastId;
      return child;
    } finally {
      server.close();
    }
  }

  start(op: string, fields: object = {}): Operation {
    const id = ++this.lastId;
    const items: Result[] = [];
    const result = new Promise<Result>((resolve, reject) => {
      if (this.failure) reject(this.failure);
      else this.pending.set(id, { items, resolve, reject });
    });
    const operation = { id, items, result, hasEnded: false };
    const end = (): void => {
      operation.hasEnded = true;
    };
    result.then(end, end); // a scenario may await it later, or never
    // Some line readers, Node's among them, also end a line at U+2028.
    const line = JSON.stringify({ id, op, ...fields }).replaceAll('\u2028', '\\u2028');
    this.peer.input.write(`${line}\n`);
    return operation;
  }

  call(op: string, fields: object = {}): Promise<Result> {
    return this.start(op, fields).result;
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void {
    this.peer.kill(signal);
  }

  private receive(line: string): void {
    const { id, item, error, result } = JSON.parse(line);
    const pending = this.pending.get(id);
    if (result && !pending) this.inheritedResults.push(id);
    if (item) pending?.items.push(item);
    else if (error?.code) pending?.reject(new ClientError(error.code, error.message, error.field));
    else if (error) pending?.reject(new Error(`an error without a code: ${error.message}`));
    else pending?.resolve(result);
    if (!item) this.pending.delete(id);
  }

  private fail(what: string): void {
    this.failure ??= new Error(`the adapter ${what}`);
    for (const { reject } of this.pending.values()) reject(this.failure);
  }
}
