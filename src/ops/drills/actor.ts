/**
 * Starts and controls a lock-holding child process (actor-process.ts) and collects its messages.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type CommandCredentials, currentTls } from '../cluster/credentials.js';
import { CliError } from '../terminal/exit-codes.js';
import { Hopeless, until } from './until.js';

/** The actor's configuration, passed as JSON. */
export interface ActorPlan {
  readonly endpoints: readonly string[];
  readonly lock: string;
  readonly ttlMs: number;
  /** Identifies its acquire in the audit stream. */
  readonly requestId: string;
  /** The resource's SQLite file. */
  readonly file: string;
  readonly isGuarded: boolean;
  /** The only node that its client can reach, or null for all nodes. */
  readonly onlyNode: string | null;
}

/** A command for the actor, which runs one at a time. */
export type ActorInstruction =
  | { readonly type: 'write'; readonly writer: string }
  | { readonly type: 'renew'; readonly deadlineMs: number }
  | { readonly type: 'release' }
  | { readonly type: 'cut' };

/**
 * A message from the actor. `state` is the lease's state right after the write. `to` is the node
 * that a renewal was written to, reported before the reply. `deadlineMs` and `atMs` use the
 * monotonic clock, which all processes of a machine share.
 */
export type ActorMessage =
  | { readonly type: 'holds'; readonly token: number; readonly revision: number }
  | { readonly type: 'wrote'; readonly state: string }
  | {
      readonly type: 'refused';
      readonly offered: number;
      readonly seen: number;
      readonly state: string;
    }
  | { readonly type: 'sent'; readonly to: string }
  | { readonly type: 'renewed'; readonly token: number }
  | { readonly type: 'released'; readonly revision: number }
  /** Its client considers the lease valid until `deadlineMs` at the latest. */
  | { readonly type: 'cut'; readonly deadlineMs: number }
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  | { readonly type: 'lost'; readonly code: string; readonly atMs: number };

/** Why its lease was lost, and when its signal fired. */
export type Loss = Extract<ActorMessage, { type: 'lost' }>;

/** Timeout from the start to the grant, which may include time in the queue. */
const START_MS_MAX = 60_000;
const SCRIPT = fileURLToPath(new URL('./actor-process.js', import.meta.url));

/** The state letter of /proc/PID/stat: T is stopped. '' when there is no such process. */
function stateOf(pid: number): string {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    return stat.charAt(stat.lastIndexOf(')') + 2);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw error;
  }
}

/** Sends SIGSTOP and waits until the process has stopped. */
export async function suspend(child: ChildProcess): Promise<void> {
  child.kill('SIGSTOP');
  await until(`process ${child.pid} to stop`, () => stateOf(child.pid ?? 0) === 'T');
}

export class Actor {
  /** Fencing token and revision of its grant. */
  token = 0;
  revision = 0;
  /** Set once its lease was lost. */
  loss: Loss | null = null;
  private readonly child: ChildProcess;
  private readonly inbox: ActorMessage[] = [];

  private constructor(
    readonly plan: ActorPlan,
    credentials: CommandCredentials,
    authToken: string | undefined,
  ) {
    this.child = fork(SCRIPT, [JSON.stringify(plan)], { stdio: ['ignore', 'ignore', 2, 'ipc'] });
    // The first message carries the credentials, because arguments are visible to other users.
    this.child.send({
      ...credentials,
      tls: currentTls(credentials),
      authToken,
    });
    this.child.on('message', (message: ActorMessage) => {
      if (message.type === 'lost') this.loss = message;
      else this.inbox.push(message);
    });
  }

  /** Resolves when it holds the lock. Throws CliError DRILL_FAILED when it does not get it. */
  static async start(
    plan: ActorPlan,
    onStarted: (actor: Actor) => void,
    credentials: CommandCredentials = {},
  ): Promise<Actor> {
    const actor = new Actor(plan, credentials, await credentials.authToken?.());
    onStarted(actor);
    const message = await actor.next(START_MS_MAX);
    if (message.type !== 'holds') {
      const text = `a program could not take ${plan.lock}: ${JSON.stringify(message)}`;
      throw new CliError('DRILL_FAILED', text);
    }
    actor.token = message.token;
    actor.revision = message.revision;
    return actor;
  }

  /** Sends a command. next() returns its outcome once the process runs. */
  instruct(instruction: ActorInstruction): void {
    this.child.send(instruction);
  }

  /** Waits for the next message. A loss is reported by lost() instead. */
  async next(timeoutMs?: number): Promise<ActorMessage> {
    return until(
      'a program to report its result',
      () => {
        const ended = this.child.exitCode ?? this.child.signalCode;
        if (this.inbox.length === 0 && ended !== null) {
          throw new Hopeless(`the program ended: ${ended}`);
        }
        return this.inbox.shift() ?? null;
      },
      timeoutMs,
    );
  }

  /** Waits until its lease is lost. */
  lost(): Promise<Loss> {
    return until('a program to lose its lease', () => this.loss);
  }

  /** Sends SIGSTOP and waits until the process has stopped. */
  stop(): Promise<void> {
    return suspend(this.child);
  }

  cont(): void {
    this.child.kill('SIGCONT');
  }

  /** Kills the process, even if it is stopped. */
  end(): void {
    this.child.kill('SIGKILL');
  }
}
