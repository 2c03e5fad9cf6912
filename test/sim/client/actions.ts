/** What the callers of a seed choose from, and how often. */
import type { Caller } from './caller.js';
import {
  acquireAndRelease,
  acquireInOrder,
  burst,
  campaign,
  repeatOwnRequest,
  shortenAndHold,
  useSession,
  withLock,
} from './lock-workload.js';
import { holdSet, takeInOrder } from './order-workload.js';
import type { ClientPlan, Theme } from './plan.js';
import {
  changePolicy,
  offerSession,
  riskDeadlock,
  takeOver,
  usePrimitive,
  withPrimitive,
} from './primitive-workload.js';
import { administer, forceRelease, list, read, startStream } from './read-workload.js';
import {
  convertBackAndForth,
  holdInShortSession,
  readThenWrite,
  restartAfterDeadlock,
  settleConversions,
} from './recovery-workload.js';
import { branchAndUpgrade, enterWithOptions, outliveContext } from './reentrant-workload.js';
import { holdLongLease, holdShortLease } from './slow-link-workload.js';
import { abandonWork, forceDuringWork, overstay } from './stale-workload.js';
import { resumeTicket, sendTicket } from './ticket-workload.js';

export type Action = (caller: Caller) => Promise<unknown>;
type Weighted = readonly (readonly [number, Action])[];

const PLAIN: Weighted = [
  [12, acquireAndRelease],
  [8, withLock],
  [4, repeatOwnRequest],
  [4, useSession],
  [2, acquireInOrder],
  [2, campaign],
  [2, shortenAndHold],
  [1, burst],
  [4, read],
  [1, list],
  [1, forceRelease],
  [1, administer],
  [1, async (caller) => startStream(caller, caller.world.between(0, 2_000))],
];
const PRIMITIVES: Weighted = [
  ...PLAIN.filter(([, action]) => action !== burst),
  [30, usePrimitive],
  [10, withPrimitive],
  [25, riskDeadlock],
  [8, offerSession],
  [30, takeOver],
  [10, sendTicket],
  [14, resumeTicket],
  [4, changePolicy],
  [2, forceRelease],
];
/** The weights of PRIMITIVES add up to about 175. */
const THEMED: Readonly<Record<Theme, Weighted>> = {
  mixed: PRIMITIVES,
  recoveries: [
    ...PRIMITIVES,
    [60, settleConversions],
    [30, holdInShortSession],
    [20, readThenWrite],
    [20, restartAfterDeadlock],
  ],
  'late requests': [...PRIMITIVES, [60, convertBackAndForth], [20, settleConversions]],
  reentrancy: [...PRIMITIVES, [50, branchAndUpgrade], [30, outliveContext], [30, enterWithOptions]],
  'lock order': [...PRIMITIVES, [300, takeInOrder], [200, holdSet]],
  // Nothing here closes a connection, as a take-over does, so the link answers every request.
  'slow links': [
    [1, holdLongLease],
    [15, holdShortLease],
  ],
  'stale holders': [
    ...PRIMITIVES,
    [40, overstay],
    [60, readThenWrite],
    [30, forceDuringWork],
    [30, abandonWork],
    [20, holdInShortSession],
  ],
};

/** Each action as many times as its weight says. */
export function actionsOf({ hasPrimitives, theme }: ClientPlan): Action[] {
  const weighted = hasPrimitives ? THEMED[theme] : PLAIN;
  return weighted.flatMap(([weight, action]) => Array<Action>(weight).fill(action));
}
