/** The situations of readers, permits, sets, delays, hold limits and take-overs. */
import { Commands } from '../../../src/schema/commands.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { LOCK, type Situation } from './explain-fixture.js';

const READ = { mode: 1 };
const WAIT = { waitMs: 30_000 };
const permits = (count: number) => ({ mode: 2, permits: count, capacity: 10 });

export const PRIMITIVES: readonly (readonly [string, Situation])[] = [
  [
    'readers, and a writer who asks them to yield',
    {
      cause: 'held_shared',
      prepare: (g) => {
        g.take('r1', { ...READ, owner: 'job-1' });
        g.take('r2', READ);
        g.take('w', { ...WAIT, askYield: true });
        return [];
      },
      says: /2 readers.*owner "job-1".*is a writer.*to yield.*expiry of its 2 readers/i,
    },
  ],
  [
    'my read behind a writer',
    {
      cause: 'queued',
      prepare: (g) => {
        g.take('r1', READ);
        g.take('w', WAIT);
        g.take('mine', { ...READ, ...WAIT });
        return [null, 'mine'];
      },
      says: /number 2 of 2.*behind a writer, number 1/i,
    },
  ],
  [
    'my read beside another',
    {
      cause: 'yours',
      prepare: (g) => {
        g.take('r1', READ);
        return [null, null, g.take('r2', READ)];
      },
      says: /\(yours\).*upgrade is refused while it has 1 other reader/i,
    },
  ],
  [
    'permits, and a large request',
    {
      cause: 'held_permits',
      prepare: (g) => {
        g.take('p1', permits(3));
        g.take('p2', permits(4));
        g.take('w', { ...permits(5), ...WAIT });
        return [];
      },
      says: /7 of its 10 permits.*needs 5 permits, and the semaphore has 3 free.*returns its/i,
    },
  ],
  [
    'permits that a holder’s smaller capacity keeps back',
    {
      cause: 'held_permits',
      prepare: (g) => {
        g.take('p', { ...permits(2), capacity: 2 });
        g.take('w', { ...permits(1), ...WAIT });
        return [];
      },
      says: /has 0 free, because a holder or a delay has stated a capacity of 2, and not 10/,
    },
  ],
  [
    'my small request behind a large one',
    {
      cause: 'queued',
      prepare: (g) => {
        g.take('p', permits(7));
        g.take('w', { ...permits(5), ...WAIT });
        g.take('mine', { ...permits(1), ...WAIT });
        return [null, 'mine'];
      },
      says: /would fit now, but the waiters ahead/i,
    },
  ],
  [
    'a set that waits for another lock',
    {
      cause: 'waiting_for_set',
      prepare: (g) => {
        g.take('r', { name: 'jobs/b' });
        g.take('w', { moreNames: ['jobs/b'], ...WAIT });
        return [];
      },
      says: /waits for the rest of its set of 2.*or the end of that wait/i,
    },
  ],
  [
    'the second name of my set',
    {
      cause: 'yours',
      prepare: (g) => {
        return [null, null, g.take('r', { name: 'jobs/b', moreNames: [LOCK] })];
      },
      says: /a set of 2 locks/i,
    },
  ],
  [
    'a lock delay',
    {
      cause: 'lock_delay',
      prepare: (g) => {
        g.take('r', { ttlMs: 100, lockDelayMs: 30_000 });
        g.wait(1_000);
        return [];
      },
      says: /no grant for 2[\d.]+s more.*force-release --any jobs\/a --reason/i,
    },
  ],
  [
    'a minimum hold after a release',
    {
      cause: 'minimum_hold',
      prepare: (g) => {
        g.release(g.take('r', { holdMsMin: 30_000 }));
        return [];
      },
      says: /the end of the delay in 29/i,
    },
  ],
  [
    'a holder with limits',
    {
      cause: 'held',
      prepare: (g) => {
        g.take('r', { holdMsMax: 40_000, holdMsMin: 9_000, lockDelayMs: 5_000 });
        return [];
      },
      says: /whether or not it is.*minimum hold lasts.*delay of 5s.*maximum hold in \d/i,
    },
  ],
  [
    'its maximum hold was reached',
    {
      cause: 'free_max_hold',
      prepare: (g) => {
        g.take('r', { holdMsMax: 100 });
        g.wait(1_000);
        return [];
      },
    },
  ],
  [
    'my maximum hold was reached',
    {
      cause: 'lost_max_hold',
      prepare: (g) => {
        const lease = g.take('r', { holdMsMax: 100 });
        g.wait(1_000);
        return [null, null, lease];
      },
    },
  ],
  [
    'my session was taken over',
    {
      cause: 'lost_taken_over',
      prepare: (g) => {
        return [null, null, g.takeOver()];
      },
      says: /Token 2 replaced token 1 when its session was taken over/i,
    },
  ],
  [
    'an upgrade',
    {
      cause: 'held',
      prepare: (g) => {
        const lease = g.take('r', READ);
        g.ask(operationOf(Commands.Upgrade, { lease }, { request: 'up' }));
        return [];
      },
      says: /Token 2 replaced token 1 when its reader upgraded/i,
    },
  ],
  [
    'a downgrade',
    {
      cause: 'held_shared',
      prepare: (g) => {
        const lease = g.take('r', {});
        g.ask(operationOf(Commands.Downgrade, { lease }, { request: 'down' }));
        return [];
      },
      says: /Token 1 was downgraded/i,
    },
  ],
  [
    'my request would have closed a cycle',
    {
      cause: 'refused_deadlock',
      prepare: (g) => {
        g.take('r', { owner: 'me' });
        g.take('mine', { owner: 'me', ...WAIT });
        return [null, 'mine'];
      },
      says: /release what that owner holds/i,
    },
  ],
  [
    'my request did not match the semaphore',
    {
      cause: 'refused_mode',
      prepare: (g) => {
        g.take('p', permits(1));
        g.take('mine', {});
        return [null, 'mine'];
      },
      says: /1 of its 10 permits.*only requests for permits/i,
    },
  ],
];
