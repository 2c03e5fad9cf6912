/** The suite's end of the adapter protocol, which docs/internals/conformance.md describes. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

export type Protocol = 'http' | 'binary';

/** The members of all results and stream items. Each operation sets only its own. */
export interface Result {
  readonly protocol: Protocol;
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
}

export interface Operation {
  readonly id: number;
  /** What a stream has delivered so far. */
  readonly items: Result[];
  readonly result: Promise<Result>;
}

/** An error that the client reported, as opposed to a failure of the adapter or of a check. */
export class ClientError extends Error {
  constructor(
    readonly code: string,
    message: string,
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

export class Adapter {
  private readonly child: ChildProcessWithoutNullStreams;
  private readonly pending = new Map<number, Pending>();
  private lastId = 0;
  private errorOutput = '';
  private failure: Error | undefined;

  constructor([program = '', ...args]: readonly string[], environment = {}) {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('HOLDFAST_'));
    this.child = spawn(program, args, {
      env: { ...Object.fromEntries(inherited), ...environment },
    });
    this.child.stdin.on('error', () => undefined); // 'close' reports the cause
    this.child.stderr.on('data', (text) => {
      this.errorOutput = (this.errorOutput + text).slice(-4_000);
    });
    this.child.on('error', (error) => this.fail(`did not start: ${error.message}`));
    this.child.on('close', (status, signal) => this.fail(`ended with ${signal ?? status}`));
    createInterface(this.child.stdout).on('line', (line) => {
      try {
        this.receive(line);
      } catch {
        this.fail(`wrote a line that is not a JSON object: ${line}`);
      }
    });
  }

  start(op: string, fields: object = {}): Operation {
    const id = ++this.lastId;
    const items: Result[] = [];
    const result = new Promise<Result>((resolve, reject) => {
      if (this.failure) reject(this.failure);
      else this.pending.set(id, { items, resolve, reject });
    });
    result.catch(() => undefined); // a scenario may await it later, or never
    // Some line readers, Node's among them, also end a line at U+2028.
    const line = JSON.stringify({ id, op, ...fields }).replaceAll('\u2028', '\\u2028');
    this.child.stdin.write(`${line}\n`);
    return { id, items, result };
  }

  call(op: string, fields: object = {}): Promise<Result> {
    return this.start(op, fields).result;
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void {
    this.child.kill(signal);
  }

  private receive(line: string): void {
    const { id, item, error, result } = JSON.parse(line);
    const pending = this.pending.get(id);
    if (item) pending?.items.push(item);
    else if (error?.code) pending?.reject(new ClientError(error.code, error.message));
    else if (error) pending?.reject(new Error(`an error without a code: ${error.message}`));
    else pending?.resolve(result);
    if (!item) this.pending.delete(id);
  }

  private fail(what: string): void {
    this.failure ??= new Error(`the adapter ${what}\n${this.errorOutput}`);
    for (const { reject } of this.pending.values()) reject(this.failure);
  }
}
