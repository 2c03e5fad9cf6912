/**
 * Checks with real processes that a client never considers a lease held once the lock has been
 * granted to another. For simulated clocks and networks, see test/unit/client/lease/lease.test.ts
 * and test/sim/time.test.ts.
 */
import { type ChildProcess, fork } from 'node:child_process';
import type { Test } from 'tap';
import { type Client, connect } from '../../src/client/index.js';
import { MARGIN_SHARE } from '../../src/client/lease/deadline.js';
import { isFull, pass } from '../cluster/acceptance/size.js';
import type { Cluster } from '../cluster/harness/cluster.js';
import { isAlive, stateOf } from '../cluster/harness/process-state.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { matchExactly } from '../repo/match-exactly.js';
import { compiledFile } from '../repo/paths.js';
import { type Belief, type BelieverInstruction, monotonicMs } from './believer-process.js';

const TTL_MS = 1_000;
/** Survives an unanswered renewal and then an election, on a busy machine. */
const LONG_TTL_MS = 15_000;
/** Shorter than a step of the wall clock, and longer than any test. */
const STEP_TTL_MS = 1_200_000;
/** Is renewed while others come to wait in line. */
const CUT_TTL_MS = 8_000;
/**
 * Of a lease that a command runs under. The command has to be gone within 2.5 % of this, which
 * depends on the scheduler: only the full size asserts it.
 */
const COMMAND_TTL_MS = 8_000;
const WAIT_MS = 60_000;

class Believer {
  private readonly child: ChildProcess;
  private readonly beliefs: Belief[] = [];

  constructor(endpoints: string) {
    this.child = fork(compiledFile('test/guards/believer-process.ts'), [endpoints]);
    this.child.on('message', (belief: Belief) => this.beliefs.push(belief));
  }

  send(order: BelieverInstruction): void {
    this.child.send(order);
  }

  /** The next thing of this kind that it says of a lock. */
  async next(type: Belief['type'], lock: string): Promise<Belief> {
    const at = await waitFor(`the believer to have ${type} ${lock}`, () => {
      const found = this.beliefs.findIndex((each) => each.type === type && each.lock === lock);
      return found < 0 ? null : { found };
    });
    return this.beliefs.splice(at.found, 1)[0] as Belief;
  }

  async acquire(lock: string, ttlMs: number): Promise<Belief> {
    this.send({ type: 'acquire', lock, ttlMs });
    return this.next('looked', lock);
  }

  async stop(): Promise<void> {
    this.child.kill('SIGSTOP');
    await waitFor('the believer to stop', () => stateOf(this.child.pid ?? 0) === 'T');
  }

  cont(): void {
    this.child.kill('SIGCONT');
  }

  end(): void {
    this.child.kill('SIGKILL');
  }
}

/** On the clock of this process too: until then it believes, by what it said. */
function believedUntilMs({ state, askedMs, remainingMs }: Belief): number {
  return state === 'lost' ? 0 : askedMs + remainingMs;
}

/** Moment at which a process was seen to be gone. */
async function goneMs(pid: number): Promise<number> {
  // Not waitFor, whose pauses grow to a good part of the margin that is measured.
  const untilMs = monotonicMs() + WAIT_MS;
  while (isAlive(pid)) {
    if (monotonicMs() > untilMs) throw new Error(`process ${pid} is still there`);
    await pass(10);
  }
  return monotonicMs();
}

/** Has it run a command under the lock. Resolves with the process id of that. */
async function startCommand(t: Test, believer: Believer, lock: string): Promise<number> {
  believer.send({ type: 'run', lock, ttlMs: COMMAND_TTL_MS });
  const { pid } = await believer.next('started', lock);
  t.teardown(() => {
    if (isAlive(pid)) process.kill(pid, 'SIGKILL');
  });
  t.ok(isAlive(pid), 'the command runs');
  return pid;
}

/** The one that is cut off is alone in that: the nodes go on, and grant the lock to the next. */
async function cutCase(t: Test, cluster: Cluster, client: Client): Promise<void> {
  const believer = new Believer(cluster.endpointList);
  t.teardown(() => believer.end());
  const [lock, commandLock] = ['closed/cut', 'closed/command-cut'];
  await believer.acquire(lock, CUT_TTL_MS);
  const pid = await startCommand(t, believer, commandLock);
  /** Moment at which this process, in line from now on, hears of its grant. */
  const grantMs = async (name: string): Promise<number> => {
    const lease = await client.acquire(name, { waitMs: WAIT_MS });
    const atMs = monotonicMs();
    await lease.release();
    return atMs;
  };
  const [next, nextCommand] = [grantMs(lock), grantMs(commandLock)];
  await waitFor('the next holders to wait in line', async () => {
    const views = await Promise.all([client.get(lock), client.get(commandLock)]);
    return views.every((view) => view.waiters === 1);
  });
  believer.send({ type: 'cut', lock });
  const gone = goneMs(pid);
  let untilMs = 0;
  await waitFor('the believer to lose its lease', async () => {
    believer.send({ type: 'look', lock });
    const belief = await believer.next('looked', lock);
    untilMs = Math.max(untilMs, believedUntilMs(belief));
    return belief.state === 'lost';
  });
  const restMs = (await next) - untilMs;
  t.ok(untilMs > 0 && restMs >= 0, `it believed until ${restMs.toFixed(1)} ms before the grant`);
  const earlyMs = -(await gone) + (await nextCommand);
  if (isFull) t.ok(earlyMs >= 0, `its command was gone ${earlyMs.toFixed(1)} ms before the grant`);
}

/** Stopped nodes keep their connections open and say nothing: a black hole for everybody. */
async function darkCase(t: Test, cluster: Cluster, believer: Believer): Promise<void> {
  const [lock, commandLock] = ['closed/dark', 'closed/command-dark'];
  const pid = await startCommand(t, believer, commandLock);
  await believer.acquire(lock, TTL_MS);
  await Promise.all(cluster.runningIds.map((nodeId) => cluster.stop(nodeId)));
  const darkMs = monotonicMs();
  try {
    believer.send({ type: 'look', lock });
    const leftMs = believedUntilMs(await believer.next('looked', lock)) - darkMs;
    t.ok(leftMs <= TTL_MS, 'it counts from a renewal that was sent before the nodes stopped');
    const { atMs, state } = await believer.next('lost', lock);
    t.equal(state, 'lost');
    if (isFull) t.ok(atMs - darkMs < 1.5 * TTL_MS, `lost after ${Math.round(atMs - darkMs)} ms`);
    believer.send({ type: 'look', lock: commandLock });
    // No answer can arrive any more: the lease ends at the earliest where the margin ends.
    const untilMs = believedUntilMs(await believer.next('looked', commandLock));
    const endMs = untilMs + MARGIN_SHARE * COMMAND_TTL_MS;
    const earlyMs = endMs - (await goneMs(pid));
    if (isFull)
      t.ok(earlyMs >= 0, `the command was gone ${earlyMs.toFixed(1)} ms before the lease's end`);
    await believer.next('ended', commandLock);
  } finally {
    await Promise.all(cluster.runningIds.map((nodeId) => cluster.cont(nodeId)));
  }
  await cluster.leader();
}

/** Of three nodes one more stands still, so that nobody leads until the believer has noticed. */
async function leaderCase(t: Test, cluster: Cluster, believer: Believer): Promise<void> {
  const lock = 'closed/leader';
  const lookUntil = (what: string, isSo: (belief: Belief) => boolean): Promise<Belief> =>
    waitFor(what, async () => {
      believer.send({ type: 'look', lock });
      const belief = await believer.next('looked', lock);
      return belief.state === 'lost' || isSo(belief) ? belief : null;
    });
  const { token } = await believer.acquire(lock, LONG_TTL_MS);
  const leader = await cluster.leader();
  const follower = cluster.runningIds.find((nodeId) => nodeId !== leader) as number;
  await cluster.stop(follower);
  await cluster.kill(leader);
  // Nothing that the old leader has answered reaches so far.
  const beyondMs = monotonicMs() + LONG_TTL_MS;
  const unsure = await lookUntil('the believer to doubt', ({ state }) => state !== 'held');
  t.equal(unsure.state, 'jeopardy');
  await cluster.cont(follower);
  const sure = await lookUntil(
    'a renewal by the next leader',
    (belief) => belief.state === 'held' && believedUntilMs(belief) > beyondMs,
  );
  matchExactly(t, sure, { state: 'held', token });
  await cluster.restart(leader);
}

export async function failClosedCases(t: Test, cluster: Cluster): Promise<void> {
  const believer = new Believer(cluster.endpointList);
  const client = await connect({ endpoints: cluster.endpoints });
  t.teardown(async () => {
    believer.end();
    await client.close();
  });
  /** Moment at which somebody else is granted the lock. */
  const grantOf = async (lock: string): Promise<number> => {
    const lease = await client.acquire(lock, { waitMs: WAIT_MS });
    const atMs = monotonicMs();
    await lease.release();
    return atMs;
  };

  await t.test('steps of Date.now change nothing', async (t) => {
    matchExactly(t, await believer.acquire('closed/step', STEP_TTL_MS), { state: 'held' });
    for (const byMs of [3_600_000, -7_200_000]) {
      believer.send({ type: 'step', lock: 'closed/step', byMs });
      const { state, remainingMs } = await believer.next('looked', 'closed/step');
      t.equal(state, 'held', `${byMs}`);
      t.ok(remainingMs > STEP_TTL_MS / 2 && remainingMs <= STEP_TTL_MS, `${remainingMs}`);
    }
  });

  await t.test('a process that was stopped knows at its first look', async (t) => {
    await believer.acquire('closed/stop', TTL_MS);
    await believer.stop();
    const grantedMs = await grantOf('closed/stop');
    believer.send({ type: 'look', lock: 'closed/stop' });
    believer.cont();
    const belief = await believer.next('looked', 'closed/stop');
    t.ok(belief.atMs > grantedMs, 'it looked after somebody else had been granted the lock');
    matchExactly(t, belief, { state: 'lost', remainingMs: 0 });
  });

  await t.test('a blocked event loop knows before anything else runs', async (t) => {
    await believer.acquire('closed/block', TTL_MS);
    believer.send({ type: 'block', lock: 'closed/block', forMs: 1.2 * TTL_MS });
    matchExactly(t, await believer.next('looked', 'closed/block'), {
      state: 'lost',
      remainingMs: 0,
    });
    const lost = await believer.next('lost', 'closed/block');
    t.equal(lost.state, 'lost');
  });

  await t.test('a change of leader keeps the lease, under the same token', (t) =>
    leaderCase(t, cluster, believer),
  );

  await t.test('cut off alone, it believes no longer than until the next grant', (t) =>
    cutCase(t, cluster, client),
  );

  await t.test('when no node answers any more, it is lost within the TTL', (t) =>
    darkCase(t, cluster, believer),
  );
}
