/**
 * Decides whether a nested `holdfast lock` sends the owner that it inherits.
 *
 * The cluster takes an owner for one sequential task. Commands that a job starts side by side are
 * not, so only one of them at a time has the owner, and the others queue without one. The turn is a
 * name in Linux's abstract socket namespace, which the kernel frees however its process ends.
 */
import { createHash, randomUUID } from 'node:crypto';
import { createServer } from 'node:net';
import { type LockArguments, OWNED_VARIABLE, OWNER_VARIABLE } from './lock-arguments.js';

/** Names the job whose commands take turns. */
const JOB_VARIABLE = 'HOLDFAST_OWNER_JOB';

export interface OwnerTurn {
  /** The owner to send, if any. */
  readonly owner: string | null;
  /** The variables through which the job's commands inherit the owner. */
  readonly variables: Readonly<Record<string, string>>;
  end(): void;
}

export async function takeOwnerTurn(lock: LockArguments): Promise<OwnerTurn> {
  const { owner = null } = lock.options;
  const none = { owner: null, variables: {}, end: (): void => undefined };
  if (owner === null) {
    return process.env[OWNER_VARIABLE] ? { ...none, variables: { [OWNER_VARIABLE]: '' } } : none;
  }
  const end = lock.enclosing === undefined ? none.end : await takeName(owner);
  // Without the turn, this job's commands compete with those of the enclosing job.
  if (end === undefined) return none;
  const variables = {
    [OWNER_VARIABLE]: owner,
    [OWNED_VARIABLE]: [...(lock.enclosing ?? []), ...lock.names].join('\n'),
    [JOB_VARIABLE]: randomUUID(),
  };
  return { owner, variables, end };
}

/** Resolves with a function that frees the name, or with undefined if another process has it. */
function takeName(owner: string): Promise<(() => void) | undefined> {
  const job = `${process.env[JOB_VARIABLE] ?? ''}\n${owner}`;
  const name = `\0holdfast-owner-${createHash('sha256').update(job).digest('hex')}`;
  const server = createServer((socket) => socket.destroy()).unref();
  const free = (): void => void server.close();
  return new Promise((resolve) => {
    // On a system without such names, every command has the turn.
    server.on('error', ({ code }: NodeJS.ErrnoException) => {
      resolve(code === 'EADDRINUSE' ? undefined : free);
    });
    server.listen(name, () => resolve(free));
  });
}
