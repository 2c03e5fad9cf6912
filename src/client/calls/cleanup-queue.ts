/**
 * Retries releases, cancels and session closes in the background until they are answered.
 *
 * Without this, a lease whose release was lost, or whose grant was never received, would be renewed
 * with its session for ever. A task ends when it is answered, when its session ends, or at the
 * deadline of the client's close().
 */
import { REQUEST_DEADLINE_DEFAULT_MS } from '../../limits.js';
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { CLEANUP_TASKS_MAX, RETRY_BACKOFF_MS, RETRY_BACKOFF_MS_MAX } from '../bounds.js';
import type { Binding } from '../connection/call.js';
import type { ClientContext } from '../context.js';
import {
  ErrorCode,
  HoldfastError,
  isHoldfastError,
  isOtherCluster,
  isRedirect,
} from '../errors.js';
import type { Timer } from '../time/clock.js';
import type { Leader } from './leader.js';

export interface CleanupTask {
  readonly operation: PackValue[];
  /** The session that the operation belongs to, if it needs one. */
  readonly binding?: Binding;
  /** The operation succeeded. */
  readonly onDone?: (reply: Reply) => void;
  /** The operation failed permanently with `error`, or the task was dropped. */
  readonly onDropped?: (error?: unknown) => void;
  /** Takes the task over after WRONG_SHARD. */
  readonly onRedirect?: (error: unknown) => void;
}

export class CleanupQueue {
  readonly #context: ClientContext;
  readonly #leader: Leader;
  /** Tasks that wait for their next attempt. */
  readonly #paused = new Map<CleanupTask, Timer>();
  #count = 0;
  /** Calls in progress that may still enqueue a task. */
  #expected = 0;
  #onDrained: (() => void) | undefined;
  #isClosed = false;

  constructor(
    context: ClientContext,
    leader: Leader,
    private readonly hasSession: () => boolean,
  ) {
    this.#context = context;
    this.#leader = leader;
  }

  /** Unfinished tasks. */
  get count(): number {
    return this.#count;
  }

  /** Beyond CLEANUP_TASKS_MAX the task is dropped and counted, and the TTL frees the lock. */
  enqueue(task: CleanupTask): void {
    if (this.#isClosed || this.#count >= CLEANUP_TASKS_MAX) {
      this.#drop(task);
      return;
    }
    this.#count += 1;
    this.#attempt(task);
  }

  /** Announces a call that may enqueue a task. close() waits for the matching endCall(). */
  beginCall(): void {
    this.#expected += 1;
  }

  endCall(): void {
    this.#expected -= 1;
    this.#checkDrained();
  }

  /** Waits up to `deadlineMs` for the tasks to finish, then drops the rest and all later ones. */
  async close(deadlineMs: number): Promise<void> {
    if (this.#isClosed) return;
    await new Promise<void>((resolve) => {
      const timer = this.#context.after(deadlineMs, resolve);
      this.#onDrained = () => {
        timer.cancel();
        resolve();
      };
      for (const task of [...this.#paused.keys()]) this.#attempt(task);
      this.#checkDrained();
    });
    this.#isClosed = true;
    for (const task of this.#paused.keys()) this.#drop(task);
  }

  #attempt(task: CleanupTask): void {
    const { operation, binding } = task;
    this.#paused.get(task)?.cancel();
    this.#paused.delete(task);
    const call = this.#leader.call({
      operation,
      deadlineMs: REQUEST_DEADLINE_DEFAULT_MS,
      isLogged: true,
      isEssential: true,
      isOwnWork: true,
      ...(binding === undefined ? {} : { binding }),
    });
    call.result.then(
      (reply) => {
        this.#context.counters.debtsPaid += 1;
        task.onDone?.(reply);
        this.#end();
      },
      (error: unknown) => this.#onFailed(task, error),
    );
  }

  #onFailed(task: CleanupTask, error: unknown): void {
    // If the cluster or valid credentials return, a session would keep what this task gives back.
    const isShutOut = isOtherCluster(error) || isHoldfastError(error, 'UNAUTHENTICATED');
    const mayReturn = isShutOut && this.#onDrained === undefined && this.hasSession();
    if ((mayReturn || isOpen(error)) && !this.#isClosed) {
      this.#pause(task, error);
      return;
    }
    if (isOver(error)) {
      this.#context.counters.debtsPaid += 1;
      task.onDropped?.();
    } else if (task.onRedirect !== undefined && isRedirect(error)) {
      task.onRedirect(error);
    } else {
      this.#drop(task, error);
    }
    this.#end();
  }

  #pause(task: CleanupTask, error: HoldfastError): void {
    const isClosing = this.#onDrained !== undefined;
    if (isClosing && isClientClosed(error)) {
      this.#attempt(task);
      return;
    }
    const ceilingMs = isClosing ? RETRY_BACKOFF_MS : RETRY_BACKOFF_MS_MAX;
    const delayMs = this.#context.clock.random() * ceilingMs;
    this.#paused.set(
      task,
      this.#context.after(delayMs, () => this.#attempt(task)),
    );
  }

  #end(): void {
    this.#count -= 1;
    this.#checkDrained();
  }

  #checkDrained(): void {
    if (this.#count === 0 && this.#expected === 0) this.#onDrained?.();
  }

  #drop(task: CleanupTask, error?: unknown): void {
    this.#context.counters.debtsDropped += 1;
    task.onDropped?.(error);
  }
}

/** True when the operation may still be needed and may succeed later. */
export function isOpen(error: unknown): error is HoldfastError {
  if (!(error instanceof HoldfastError)) return false;
  const { number } = error;
  const isUnanswered = number === ErrorCode.UnknownOutcome || number === ErrorCode.DeadlinePassed;
  return error.retryable || isUnanswered || isClientClosed(error);
}

function isClientClosed(error: HoldfastError): boolean {
  return error.number === ErrorCode.ShuttingDown && !error.retryable;
}

/** True when the cluster reported that the lease or its session has ended. */
export function isOver(error: unknown): error is HoldfastError {
  return (
    error instanceof HoldfastError &&
    (error.number === ErrorCode.StaleLease || error.number === ErrorCode.SessionExpired)
  );
}
