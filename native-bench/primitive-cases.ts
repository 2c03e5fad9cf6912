/** The worst cases of one lock with the longest queue that is allowed, or with many readers. */

import { Outcome } from '../src/core/locks/outcome.js';
import { BATCH_OPERATIONS_MAX } from '../src/replica/limits.js';
import { CommandKind, Commands } from '../src/schema/commands.js';
import { OutcomeCode } from '../src/schema/errors.js';
import { Mode } from '../src/schema/primitives.js';
import { defaultSettings } from '../src/schema/settings.js';
import { type Arguments, operationOf } from '../src/wire/client/encode.js';
import type { PackValue } from '../src/wire/msgpack/writer.js';
import { demand, type FedReplica, idOf, type WorstCase } from './fed-replica.js';

type Asked = Partial<Arguments<typeof Commands.Acquire>>;

const HOUR_MS = 3_600_000;
const WAIT_MS = 10_000;
const READERS = 10_000;
const READS = 256;
const SEARCHES = 16;
const FULL = BATCH_OPERATIONS_MAX;
const SHARED = { mode: Mode.Shared };

function acquire(request: string, asked: Asked = {}, session?: Uint8Array): PackValue[] {
  const fields = { name: 'hot', ttlMs: HOUR_MS, ...asked };
  return operationOf(Commands.Acquire, fields, { request, session: session ?? null });
}

function force(node: FedReplica, request: string): void {
  const fields = { name: 'hot', actor: 'bench', reason: 'worst case' };
  node.apply(1, () => operationOf(Commands.ForceRelease, fields, { request }));
}

function outcomeOf(node: FedReplica, request: string): Outcome {
  const outcome = new Outcome();
  node.machine.lookupFree(1, Buffer.from(request), outcome);
  return outcome;
}

function read(node: FedReplica): void {
  const get = operationOf(Commands.Get, { name: 'hot', stale: true });
  demand(node.query(READS, get) === 0, 'answers');
}

/** The longest queue behind one writer. A waiter with an owner also holds a lock of its own. */
function longQueue(name: string, kind: string, askedAt: (at: number) => Asked): WorstCase {
  const worstCase: WorstCase = (node, size, phase) => {
    const count = Math.min(size, defaultSettings().waitersPerLockMax);
    const step = (what: string, work: () => void): void => phase(`${kind}: ${what}`, work);
    const session = node.openSession(HOUR_MS);
    const hasOwners = askedAt(0).owner !== undefined;
    node.apply(1, () => acquire('writer', hasOwners ? { owner: 'writer' } : {}));
    step('the queue grows', () => {
      if (hasOwners)
        node.apply(count, (at) => acquire(`own${at}`, { ...askedAt(at), name: `own/${at}` }));
      node.apply(count, (at) => acquire(`w${at}`, { ...askedAt(at), waitMs: WAIT_MS }, session));
    });
    demand(node.machine.counts.waits >= count, 'every acquire is queued');
    step('gets', () => read(node));
    if (hasOwners) {
      const closing = (at: number): Asked => {
        return { name: `own/${count - 1 - at}`, owner: 'writer', waitMs: WAIT_MS };
      };
      step('an entry of deadlocks', () => node.apply(FULL, (at) => acquire(`d${at}`, closing(at))));
      demand(outcomeOf(node, 'd0').code === OutcomeCode.Deadlock, 'the cycle is found');
      // Once the writer waits somewhere, each of its searches visits all that wait for it.
      const far = (at: number): Asked => ({ name: `far/${at}`, waitMs: WAIT_MS });
      node.apply(SEARCHES, (at) => acquire(`f${at}`, far(at)));
      step('deadlock searches give up in the queue', () => {
        node.apply(SEARCHES, (at) => acquire(`s${at}`, { ...far(at), owner: 'writer' }));
      });
      demand(node.machine.counts.waits === count + SEARCHES, 'the writer is queued');
    }
    step('the writer is forced out', () => force(node, 'first'));
    demand(outcomeOf(node, 'w0').token > 0, 'the first waiter is granted');
    node.stampMs = WAIT_MS;
    step('forced out again after all waits ran out', () => force(node, 'second'));
    demand(outcomeOf(node, `w${count - 1}`).kind === CommandKind.Acquire, 'the waits are known');
    demand(node.machine.counts.waits <= 128, 'the waits have ended');
  };
  return Object.defineProperty(worstCase, 'name', { value: name });
}

const manyReaders: WorstCase = (node, size, phase) => {
  const count = Math.min(size, READERS);
  const step = (what: string, work: () => void): void => phase(`readers: ${what}`, work);
  const held = (): number => node.machine.counts.leases;
  const fill = (round: string, asked: Asked, session?: Uint8Array): void =>
    node.apply(count, (at) => acquire(`${round}${at}`, { ...SHARED, ...asked }, session));
  const session = node.openSession(HOUR_MS);
  const opened = outcomeOf(node, 'open-0');
  const secret = idOf([opened.secret0, opened.secret1, opened.secret2, opened.secret3]);
  node.apply(1, () => acquire('writer'));
  step('their queue grows', () => fill('a', { waitMs: HOUR_MS }, session));
  step('granted at once', () => force(node, 'writer out'));
  demand(held() === count, 'every reader is granted');
  step('gets', () => read(node));
  step('an entry of busy tries', () => node.apply(FULL, (at) => acquire(`try${at}`)));
  const takeOver = operationOf(Commands.SessionTakeOver, { secret }, { request: 'over', session });
  const before = node.machine.revision;
  step('their session is taken over', () => node.apply(1, () => takeOver));
  demand(node.machine.revision === before + count, 'every lease has a new token');
  step('forced out', () => force(node, 'readers out'));
  demand(held() === 0, 'the leases have ended');
  fill('b', { ttlMs: WAIT_MS, lockDelayMs: WAIT_MS });
  node.stampMs = WAIT_MS;
  step('expire together', () => node.apply(1, () => acquire('early')));
  demand(outcomeOf(node, 'early').code === OutcomeCode.LockBusy, 'their delays keep the lock');
  step('gets among their delays', () => read(node));
  node.stampMs += WAIT_MS;
  step('their delays end together', () => node.apply(1, () => acquire('late')));
  demand(outcomeOf(node, 'late').token > 0 && held() === 1, 'a writer follows');
};

export const PRIMITIVE_CASES: readonly WorstCase[] = [
  longQueue('plainWaiters', 'plain waiters', () => ({})),
  longQueue('waitersWithOwners', 'waiters with owners', (at) => ({ owner: `owner-${at}` })),
  longQueue('sharedWaiters', 'shared waiters', () => SHARED),
  longQueue('waitingSets', 'waiting sets', (at) => ({ moreNames: ['warm', `side/${at}`] })),
  manyReaders,
];
