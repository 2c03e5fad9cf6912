/**
 * The loops of an entry whose length depends on the state, such as ending a session's leases. They
 * are generators, so that a node can pause between two steps and answer its peers.
 *
 * Where an entry pauses has no effect on its results, events or digest.
 */

/** Yields after each record that it visits. A job that it adds runs before its own next step. */
export type Job = Generator<void, void, void>;

/** A part of a job that has a result. The job runs it with `yield*`. */
export type Steps<Result> = Generator<void, Result, void>;

/** Takes all the steps without a pause. */
export function finish<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Unwinds a command whose `before` job has paused. Only LockMachine.apply catches it. */
export const OUT_OF_STEPS = new Error('the command must be applied again after its jobs');

export class Jobs {
  /** Steps until the next pause. A step is a command or a record. */
  stepsLeft = Number.POSITIVE_INFINITY;
  /** Records that jobs and deadlock searches have visited on this node. It is not replicated. */
  visits = 0;
  private readonly stack: Job[] = [];

  get isIdle(): boolean {
    return this.stack.length === 0;
  }

  /**
   * Runs `job` before the rest of the command. If it pauses, the command is abandoned and applied
   * again after the job, so everything that the command did until here must be idempotent.
   */
  before(job: Job): void {
    this.stack.push(job);
    if (!this.run()) throw OUT_OF_STEPS;
  }

  /** Runs `job` after the current command or step, whose remainder must not depend on it. */
  after(job: Job): void {
    this.stack.push(job);
  }

  /** Runs jobs, the newest first. Returns false if the steps ran out before the jobs did. */
  run(): boolean {
    const { stack } = this;
    while (stack.length > 0) {
      if (this.stepsLeft <= 0) return false;
      this.stepsLeft -= 1;
      this.visits += 1;
      const top = stack.length - 1;
      if ((stack[top] as Job).next().done === true) stack.splice(top, 1);
    }
    return true;
  }
}
