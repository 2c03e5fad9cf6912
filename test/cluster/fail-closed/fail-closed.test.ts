/**
 * Checks with real processes that a client never considers a lease held once the lock has been
 * granted to another. For simulated clocks and networks, see test/unit/client/lease/lease.test.ts
 * and test/sim/time.test.ts.
 */
import { type ChildProcess, fork } from 'node:child_process';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { MARGIN_SHARE } from '../../../src/client/lease/deadline.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import { isFull, pass } from '../acceptance/size.js';
import { Cluster } from '../harness/cluster.js';
import { isAlive, stateOf } from '../harness/process-state.js';
import { TestClock } from '../harness/test-clock.js';
import { waitFor } from '../harness/wait-for.js';
import type { Belief, BelieverInstruction } from './believer-process.js';

/** Only the full size waits for a TTL, and asserts how soon the client then reacts. */
const clock = new TestClock(!isFull);
const TTL_MS = clock.ttlMs(1_000);
/** Survives an unanswered renewal and then an election. */
const LONG_TTL_MS = clock.ttlMs(15_000);
/** Shorter than a step of the wall clock, and longer than any test. */
const STEP_TTL_MS = 1_200_000;
/** Is renewed while others come to wait in line. A command has to end within 2.5 % of it. */
const CUT_TTL_MS = clock.ttlMs(8_000);
const PATIENCE_MS = 60_000;
/** The rival keeps the real time, so its terms outlast every skip. */
const RIVAL = { ttlMs: 3_600_000, waitMs: 3_600_000, deadlineMs: PATIENCE_MS };

class Believer {
  private readonly child: ChildProcess;
  private readonly beliefs: Belief[] = [];

  constructor(t: Test) {
    const program = compiledFile('test/cluster/fail-closed/believer-process.ts');
    const env = { ...process.env, ...clock.environment };
    this.child = fork(program, [cluster.endpointList], { env, execArgv: clock.nodeFlags });
    t.teardown(() => this.child.kill('SIGKILL'));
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

  look(lock: string): Promise<Belief> {
    this.send({ type: 'look', lock });
    return this.next('looked', lock);
  }

  async stop(): Promise<void> {
    this.child.kill('SIGSTOP');
    await waitFor('the believer to stop', () => stateOf(this.child.pid ?? 0) === 'T');
  }

  cont(): void {
    this.child.kill('SIGCONT');
  }
}

/** On the clock of this process too: until then it believes, by what it said. */
function believedUntilMs({ state, askedMs, remainingMs }: Belief): number {
  return state === 'lost' ? 0 : askedMs + remainingMs;
}

/** Moment at which a process was seen to be gone. */
async function goneMs(pid: number): Promise<number> {
  // Not waitFor, whose pauses grow to a good part of the margin that is measured.
  const untilMs = performance.now() + PATIENCE_MS;
  while (isAlive(pid)) {
    if (performance.now() > untilMs) throw new Error(`process ${pid} is still there`);
    await pass(10);
  }
  return clock.nowMs();
}

/** Has it run a command under the lock. Resolves with the process id of that. */
async function startCommand(t: Test, believer: Believer, lock: string): Promise<number> {
  believer.send({ type: 'run', lock, ttlMs: CUT_TTL_MS });
  const { pid } = await believer.next('started', lock);
  t.teardown(() => {
    if (isAlive(pid)) process.kill(pid, 'SIGKILL');
  });
  t.ok(isAlive(pid), 'the command runs');
  return pid;
}

/** The moment at which somebody else, in line from now on, hears of a grant of the lock. */
async function grantOf(lock: string): Promise<number> {
  const lease = await client.acquire(lock, RIVAL);
  const atMs = clock.nowMs();
  await lease.release({ deadlineMs: PATIENCE_MS });
  return atMs;
}

const settings = { sessionTtlMsDefault: RIVAL.ttlMs };
const cluster = await Cluster.start({ test: t, nodes: 3, settings, ...clock.clusterOptions });
const client = await connect({ endpoints: cluster.endpoints, deadlineMs: PATIENCE_MS });
t.teardown(() => client.close());

t.test('steps of Date.now change nothing', async (t) => {
  const believer = new Believer(t);
  matchExactly(t, await believer.acquire('step', STEP_TTL_MS), { state: 'held' });
  for (const byMs of [3_600_000, -7_200_000]) {
    believer.send({ type: 'step', lock: 'step', byMs });
    const { state, remainingMs } = await believer.next('looked', 'step');
    t.equal(state, 'held', `${byMs}`);
    t.ok(remainingMs > STEP_TTL_MS / 2 && remainingMs <= STEP_TTL_MS, `${remainingMs}`);
  }
});

t.test('a process that was stopped finds its lease lost at its first look', async (t) => {
  const believer = new Believer(t);
  matchExactly(t, await believer.acquire('stop', TTL_MS), { state: 'held' });
  await believer.stop();
  await clock.pass(TTL_MS);
  const grantedMs = await grantOf('stop');
  const looked = believer.look('stop');
  believer.cont();
  const belief = await looked;
  t.ok(belief.atMs > grantedMs, 'it looked after somebody else had been granted the lock');
  matchExactly(t, belief, { state: 'lost', remainingMs: 0 });
});

t.test('a blocked event loop finds its lease lost before anything else runs', async (t) => {
  const believer = new Believer(t);
  await believer.acquire('block', TTL_MS);
  believer.send({ type: 'block', lock: 'block', forMs: 1.2 * TTL_MS });
  matchExactly(t, await believer.next('blocked', 'block'), { state: 'held' });
  await clock.pass(1.2 * TTL_MS);
  matchExactly(t, await believer.next('looked', 'block'), { state: 'lost', remainingMs: 0 });
  matchExactly(t, await believer.next('lost', 'block'), { state: 'lost' });
});

t.test('a change of leader keeps the lease, under the same token', async (t) => {
  const believer = new Believer(t);
  const lookUntil = (what: string, isSo: (belief: Belief) => boolean): Promise<Belief> =>
    waitFor(what, async () => {
      const belief = await believer.look('leader');
      return belief.state === 'lost' || isSo(belief) ? belief : null;
    });
  const { token } = await believer.acquire('leader', LONG_TTL_MS);
  const leader = await cluster.leader();
  // With a second node standing still, nobody leads until the believer has noticed.
  const follower = await cluster.follower();
  await cluster.stop(follower);
  await cluster.kill(leader);
  // Nothing that the old leader has answered reaches so far.
  const beyondMs = clock.nowMs() + LONG_TTL_MS;
  await clock.pass(LONG_TTL_MS / 3);
  const unsure = await lookUntil('the believer to doubt', ({ state }) => state !== 'held');
  t.equal(unsure.state, 'jeopardy');
  await cluster.cont(follower);
  const sure = await lookUntil(
    'a renewal by the next leader',
    (belief) => belief.state === 'held' && believedUntilMs(belief) > beyondMs,
  );
  matchExactly(t, sure, { state: 'held', token });
  await cluster.restart(leader);
});

t.test('a client that alone is cut off gives up its lease before the next grant', async (t) => {
  const believer = new Believer(t);
  const [lock, commandLock] = ['cut', 'command-cut'];
  await believer.acquire(lock, CUT_TTL_MS);
  const pid = await startCommand(t, believer, commandLock);
  const [next, nextCommand] = [grantOf(lock), grantOf(commandLock)];
  await waitFor('the next holders to wait in line', async () => {
    const views = await Promise.all([client.get(lock), client.get(commandLock)]);
    return views.every((view) => view.waiters === 1);
  });
  believer.send({ type: 'cut', lock });
  let untilMs = believedUntilMs(await believer.next('looked', lock));
  const { holder, clusterTimeMs } = await client.get(lock);
  const spareMs = holder!.deadlineMs - clusterTimeMs - (untilMs - clock.nowMs());
  t.ok(
    untilMs > 0 && spareMs >= 0,
    `its deadline is ${spareMs.toFixed(1)} ms before the cluster's`,
  );
  const gone = goneMs(pid);
  for (let belief = await believer.look(lock); belief.state !== 'lost'; ) {
    untilMs = Math.max(untilMs, believedUntilMs(belief));
    await clock.pass(CUT_TTL_MS / 20);
    belief = await believer.look(lock);
  }
  if (clock.isSkipping) await clock.pass(CUT_TTL_MS);
  const restMs = (await next) - untilMs;
  t.ok(restMs >= 0, `it believed until ${restMs.toFixed(1)} ms before the grant`);
  const earlyMs = -(await gone) + (await nextCommand);
  if (isFull) t.ok(earlyMs >= 0, `its command was gone ${earlyMs.toFixed(1)} ms before the grant`);
});

// Stopped nodes keep their connections open and say nothing.
t.test('when no node answers any more, a lease is lost within its TTL', async (t) => {
  const believer = new Believer(t);
  const [lock, commandLock] = ['dark', 'command-dark'];
  const pid = await startCommand(t, believer, commandLock);
  await believer.acquire(lock, TTL_MS);
  await Promise.all(cluster.runningIds.map((nodeId) => cluster.stop(nodeId)));
  const darkMs = clock.nowMs();
  try {
    const leftMs = believedUntilMs(await believer.look(lock)) - darkMs;
    t.ok(leftMs > 0 && leftMs <= TTL_MS, 'it counts from a request sent before the nodes stopped');
    await clock.pass(TTL_MS);
    const { atMs, state } = await believer.next('lost', lock);
    t.equal(state, 'lost');
    if (isFull) t.ok(atMs - darkMs < 1.5 * TTL_MS, `lost after ${Math.round(atMs - darkMs)} ms`);
    // No answer can arrive any more: the lease ends at the earliest where the margin ends.
    const endMs = believedUntilMs(await believer.look(commandLock)) + MARGIN_SHARE * CUT_TTL_MS;
    const earlyMs = endMs - (await goneMs(pid));
    if (isFull)
      t.ok(earlyMs >= 0, `the command was gone ${earlyMs.toFixed(1)} ms before the lease's end`);
    await believer.next('ended', commandLock);
  } finally {
    await Promise.all(cluster.runningIds.map((nodeId) => cluster.cont(nodeId)));
  }
  await cluster.leader();
});
