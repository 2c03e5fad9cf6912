/**
 * Checks that callers of acquireInOrder and acquireAll do not wait for each other in a cycle. The
 * cluster finds the cycles among owners and sets. A caller without an owner has to give way itself.
 */
import { Verdict } from '../../checkers/verdict.js';
import type { Queued, QueueState } from '../history.js';
import { inMs } from './leases.js';

/** Ample for the round trips in which a caller gives its locks back. */
const CYCLE_US_MAX = 200_000;
/** How long a caller without an owner first keeps a lock while it waits. It doubles with each try. */
const PATIENCE_US = 250_000;

/** The callers that never get their locks, even if all that can finish or give way do so. */
function stuckIn({ queues }: QueueState, givesWay: (queued: Queued) => boolean): string[] {
  const firm = queues.map((queue) => queue.filter((each) => !givesWay(each)).map(({ tag }) => tag));
  const stuck = new Set(firm.flat());
  const waitsForStuck = (tag: string): boolean =>
    firm.some((tags) =>
      tags.slice(0, tags.lastIndexOf(tag) + 1).some((each) => each !== tag && stuck.has(each)),
    );
  for (let size = -1; size !== stuck.size; ) {
    size = stuck.size;
    for (const tag of stuck) if (!waitsForStuck(tag)) stuck.delete(tag);
  }
  return [...stuck];
}

/** For each of `tags`, the time that `before` has for it, or else `nowUs`. */
function since(tags: string[], before: Map<string, number>, nowUs: number): Map<string, number> {
  return new Map(tags.map((tag) => [tag, before.get(tag) ?? nowUs]));
}

/**
 * `states` are in the order of time, and each lasts until the next. `leftToExpire` has the tags of
 * callers whose client was closed before it could give anything back.
 */
export function checkDeadlocks(
  states: readonly QueueState[],
  leftToExpire: ReadonlySet<string>,
): Verdict {
  const verdict = new Verdict('deadlocks in order');
  const firstSeenUs = new Map<string, number>();
  let holdingSince = new Map<string, number>();
  let stuckSince = new Map<string, number>();
  for (const state of states) {
    const { atUs } = state;
    const late = [...stuckSince].filter(([, sinceUs]) => atUs - sinceUs > CYCLE_US_MAX);
    verdict.demand(late.length === 0, () => {
      const who = late.map(([tag]) => tag).join(', ');
      return `from ${inMs(late[0]?.[1] ?? 0)} to ${inMs(atUs)} ${who} wait in or behind a cycle`;
    });
    const all = state.queues.flat();
    for (const { tag } of all) firstSeenUs.set(tag, firstSeenUs.get(tag) ?? atUs);
    const holders = all.filter(({ isHolder }) => isHolder).map(({ tag }) => tag);
    holdingSince = since(holders, holdingSince, atUs);
    const givesWay = ({ tag, isUntracked }: Queued): boolean => {
      const heldFromUs = holdingSince.get(tag) ?? atUs;
      // All earlier tries together took no less than what the doubling has added.
      const patienceUs = PATIENCE_US + heldFromUs - (firstSeenUs.get(tag) ?? atUs);
      return leftToExpire.has(tag) || (isUntracked && atUs - heldFromUs <= patienceUs);
    };
    stuckSince = since(stuckIn(state, givesWay), stuckSince, atUs);
  }
  return verdict;
}
