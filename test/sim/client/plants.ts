/** Bugs to plant in the client, one at a time. Each names the checker that must catch it. */
import type { Plant } from '../planted/plants.js';
import { HOLDER_PLANTS } from './holder-plants.js';
import type { Theme } from './plan.js';

export interface ClientPlant extends Plant {
  readonly checker: string;
  /** A seed that catches it. The quick test tries others only if this one no longer does. */
  readonly seed: number;
  /** It is hunted in the seeds with primitives that have this theme. Absent: in plain seeds. */
  readonly theme?: Theme;
}

const PLAIN_PLANTS: readonly ClientPlant[] = [
  {
    name: 'all waits for one lock are in the shared session',
    checker: 'dead process',
    seed: 4,
    file: 'client/acquire/attempts.ts',
    find: "this.#route('short', plan,",
    replace: "this.#route('shared', plan,",
  },
  {
    name: 'a replayed grant is believed without a renewal',
    checker: 'one holder',
    seed: 1,
    file: 'client/acquire/fresh-grant.ts',
    find: 'if (reply.isReplay && plan.requestId !== null) return undefined;',
    replace: '',
  },
  {
    name: 'a shorter TTL is taken only when its renewal succeeds',
    checker: 'held is alive',
    seed: 2,
    file: 'client/lease/owned-lease.ts',
    find: 'Math.min(this.ttlMs, this.#lostTtlMs, ...this.#unconfirmedTtlsMs);',
    replace: 'this.ttlMs;',
    also: [
      {
        file: 'client/lease/owned-lease.ts',
        find: 'if (hasLostAttempt && this.#loop === undefined && this.hold.isLive)',
        replace: 'if (ttlMs < 0)',
      },
    ],
  },
  {
    name: "a lease's renewal is counted from its reply",
    checker: 'safe deadline',
    seed: 1,
    file: 'client/lease/owned-lease.ts',
    find: 'extend(call.provenSample,',
    replace: 'extend({ ...call.provenSample, sentAt: this.#shard.context.clock.read() },',
  },
  {
    name: "a session's renewal is counted from its reply",
    checker: 'safe deadline',
    seed: 1,
    file: 'client/session/session-core.ts',
    find: 'this.#onRenewed(call.provenSample,',
    replace: 'this.#onRenewed({ ...call.provenSample, sentAt: this.#shard.context.clock.read() },',
  },
  {
    name: 'a grant is counted from its reply',
    checker: 'safe deadline',
    seed: 1,
    file: 'client/acquire/fresh-grant.ts',
    find: 'const own = call.sample;',
    replace: 'const own = call.sample && { ...call.sample, sentAt: now };',
  },
  {
    name: 'a suspend is not detected',
    checker: 'held is alive',
    seed: 7,
    file: 'client/time/clock.ts',
    find: 'return uptime > awake + quantum ? uptime + quantum : awake;',
    replace: 'return awake;',
  },
  {
    name: 'the state is read without a look at the clock',
    checker: 'held is alive',
    seed: 1,
    file: 'client/lease/hold.ts',
    find: 'this.review();\n    return',
    replace: 'return',
  },
  {
    name: 'a session never checks for a forced release',
    checker: 'held is alive',
    seed: 16,
    every: 4,
    file: 'client/lease/lease-checks.ts',
    find: 'Math.min(this.#leases.size, LEASES_CHECKED_MAX);',
    replace: '0;',
  },
  {
    name: "an aborted acquire's grant is never released",
    checker: 'orphans',
    seed: 1,
    file: 'client/acquire/unwanted-grant.ts',
    find: 'if (!isInUse) await releases.release(lease, deadlineMs).promise;',
    replace: '',
  },
  {
    name: 'an acquire with an unknown outcome is not cancelled',
    checker: 'orphans',
    seed: 2,
    file: 'client/acquire/acquisition.ts',
    find: "(error.outcome === 'none')",
    replace: "(error.outcome !== 'applied')",
  },
  {
    name: 'each queued reply adds the wait to the deadline again',
    checker: 'call deadlines',
    seed: 2,
    file: 'client/connection/call.ts',
    find: 'if (!this.hasWaited) this.#deadlineAtMs +=',
    replace: 'this.#deadlineAtMs +=',
  },
  {
    name: 'acquireInOrder gives its locks back under a new deadline',
    checker: 'call deadlines',
    seed: 6,
    file: 'client/lease/in-order.ts',
    find: 'Math.min(this.timeLeft.ms, REQUEST_DEADLINE_DEFAULT_MS);',
    replace: 'REQUEST_DEADLINE_DEFAULT_MS;',
  },
  {
    name: "one acquire's deadline ends the opening of the shared session for all",
    checker: 'independence',
    seed: 28,
    file: 'client/session/sessions.ts',
    find: 'Math.max(timeLeft.ms, REQUEST_DEADLINE_DEFAULT_MS);',
    replace: 'timeLeft.ms;',
    also: [
      {
        file: 'client/session/sessions.ts',
        find: ': isTtl || isOpen(error);',
        replace: ': false;',
      },
    ],
  },
  {
    name: 'calls with short deadlines hide a dead connection',
    checker: 'progress',
    seed: 5,
    file: 'client/connection/connection.ts',
    find: 'this.#isAnswerDue = true;',
    replace: '',
  },
  {
    name: 'a client that only reads never leaves a follower',
    checker: 'progress',
    seed: 10,
    file: 'client/calls/leader.ts',
    find: 'would never leave it.\n        this.#tracker.seekLater();',
    replace: '',
  },
  {
    name: 'a watch resumes one revision late',
    checker: 'streams',
    seed: 1,
    file: 'client/streams/watch.ts',
    find: 'this.#next = revision + 1;',
    replace: 'this.#next = revision + 2;',
  },
  {
    name: 'close leaves the connection to the leader open',
    checker: 'leftovers',
    seed: 1,
    file: 'client/failover/leader-tracker.ts',
    find: "this.leader?.close('the client was closed');",
    replace: '',
  },
];

export const CLIENT_PLANTS: readonly ClientPlant[] = [...PLAIN_PLANTS, ...HOLDER_PLANTS];
