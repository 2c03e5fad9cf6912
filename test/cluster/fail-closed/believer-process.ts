/**
 * A client process (`believer-process.js ENDPOINTS`) that reports over IPC whether it considers its
 * leases held. Its network can be cut. Times are those of the test's clock.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connectWith } from '../../../src/client/connect.js';
import type { Lease } from '../../../src/client/index.js';
import { SystemClock } from '../../../src/client/time/clock.js';
import { FaultyDialer } from '../../../src/ops/drills/faulty-dialer.js';
import { testTimeMs } from '../harness/test-clock.js';

/** What it is told. */
export type BelieverInstruction =
  | { readonly type: 'acquire'; readonly lock: string; readonly ttlMs: number }
  /** Look at once. */
  | { readonly type: 'look'; readonly lock: string }
  /** Do nothing else for so long, then look before anything else runs. */
  | { readonly type: 'block'; readonly lock: string; readonly forMs: number }
  /** The wall clock of this process, `Date.now`, steps by so much. */
  | { readonly type: 'step'; readonly lock: string; readonly byMs: number }
  /** From now on nothing passes between this process and the cluster. */
  | { readonly type: 'cut'; readonly lock: string }
  /** Run `sleep` under the lock, by withLock, and end it by the lease's signal. */
  | { readonly type: 'run'; readonly lock: string; readonly ttlMs: number };

/** What it says: after each order, and when a lease is lost; and of a command. */
export interface Belief {
  readonly type: 'looked' | 'blocked' | 'lost' | 'started' | 'ended';
  readonly lock: string;
  readonly state: string;
  readonly token: number;
  readonly atMs: number;
  /** Just before the lease was looked at; `atMs` is just after. */
  readonly askedMs: number;
  readonly remainingMs: number;
  /** Of the command that was started; else 0. */
  readonly pid: number;
}

const SLEEP_S = '600';
const TERMS = { session: null, deadlineMs: 60_000 };

await believe(process.argv[2]!.split(','));

async function believe(addresses: string[]): Promise<void> {
  const dialer = new FaultyDialer(null);
  const fixture = { clock: new SystemClock(), dial: dialer.dial };
  const client = await connectWith({ endpoints: addresses, deadlineMs: TERMS.deadlineMs }, fixture);
  const leases = new Map<string, Lease>();
  const say = (type: Belief['type'], lock: string, pid = 0): void => {
    const lease = leases.get(lock);
    if (lease === undefined) return;
    // The process may be descheduled here, so the clock is read on both sides of the question.
    const askedMs = testTimeMs();
    const { state, token } = lease;
    const remainingMs = lease.remainingMs();
    const belief = { type, lock, state, token, remainingMs, pid, askedMs, atMs: testTimeMs() };
    process.send?.(belief satisfies Belief);
  };
  const run = async (lock: string, ttlMs: number): Promise<void> => {
    const work = async (lease: Lease): Promise<void> => {
      leases.set(lock, lease);
      const child = spawn('sleep', [SLEEP_S], { signal: lease.signal });
      say('started', lock, child.pid);
      await once(child, 'exit');
    };
    await client.withLock(lock, { ttlMs, ...TERMS }, work).catch((error: Error) => {
      if (error.name !== 'AbortError') throw error;
    });
    say('ended', lock);
  };
  process.on('message', async (order: BelieverInstruction) => {
    const { lock } = order;
    if (order.type === 'acquire') {
      const lease = await client.acquire(lock, { ttlMs: order.ttlMs, ...TERMS });
      leases.set(lock, lease);
      lease.signal.addEventListener('abort', () => say('lost', lock));
    } else if (order.type === 'block') {
      const untilMs = testTimeMs() + order.forMs;
      say('blocked', lock);
      while (testTimeMs() < untilMs);
    } else if (order.type === 'step') {
      const present = Date.now;
      Date.now = () => present() + order.byMs;
    } else if (order.type === 'cut') {
      dialer.cut();
    } else if (order.type === 'run') {
      await run(lock, order.ttlMs);
      return;
    }
    say('looked', lock);
  });
  process.on('disconnect', () => process.exit(0));
}
